package main

type Message struct {
	Type string `json:"type"`
}

type Bully struct {
	*Node
	role string
}

func (b *Bully) OnStart() {
	b.startElection()
}

func (b *Bully) OnMessage(sender int, message Message) {
	if message.Type == "ELECTION" {
		b.Send(sender, Message{"OK"})
		if b.role == "follower" {
			b.startElection()
		}
	} else if message.Type == "OK" && b.role == "candidate" {
		b.role = "waiting"
		b.CancelTimer("no answer")
		b.SetTimer("silence", 1.0)
	} else if message.Type == "COORDINATOR" && sender > b.ID {
		b.role = "follower"
		b.Report(Values{"coordinator": sender})
		b.CancelTimer("no answer")
		b.SetTimer("silence", 1.0)
	}
}

func (b *Bully) OnTimer(name string) {
	if name == "no answer" {
		b.role = "coordinator"
		b.Report(Values{"coordinator": b.ID})
		b.announce()
	} else if name == "heartbeat" && b.role == "coordinator" {
		b.announce()
	} else if name == "silence" {
		b.startElection()
	}
}

func (b *Bully) OnRequest(request Values) {}

func (b *Bully) startElection() {
	b.role = "candidate"
	for _, peer := range b.Peers {
		if peer > b.ID {
			b.Send(peer, Message{"ELECTION"})
		}
	}
	b.CancelTimer("silence")
	b.SetTimer("no answer", 0.2)
}

// The map makes the order of these messages random.
func (b *Bully) announce() {
	peers := map[int]bool{}
	for _, peer := range b.Peers {
		peers[peer] = true
	}
	for peer := range peers {
		b.Send(peer, Message{"COORDINATOR"})
	}
	b.SetTimer("heartbeat", 0.3)
}

func main() {
	RunExercise("bully-election", func(node *Node) Handlers[Message] { return &Bully{Node: node} })
}
