package main

type Entry struct {
	Epoch int
	Text  string
}

type Message struct {
	Type                                      string
	Epoch, Start, Previous, Length, Committed int     `json:",omitempty"`
	Entries                                   []Entry `json:",omitempty"`
}

type Chat struct {
	*Node
	epoch, vote, committed int
	log                    []Entry
	role                   string
	voters                 map[int]bool
	next, stored           map[int]int
}

func (c *Chat) OnStart() {
	c.Load("epoch", &c.epoch)
	c.Load("vote", &c.vote)
	c.Load("log", &c.log)
	c.role = "follower"
	c.wait()
}

func (c *Chat) OnTimer(name string) {
	if name == "silence" && c.role != "coordinator" {
		c.role = "candidate"
		c.remember(c.epoch+1, c.ID)
		c.voters = map[int]bool{c.ID: true}
		for _, peer := range c.Peers {
			c.Send(peer, Message{Type: "request vote", Epoch: c.epoch, Previous: c.epochBefore(len(c.log)), Length: len(c.log)})
		}
		c.wait()
	} else if name == "heartbeat" && c.role == "coordinator" {
		c.replicate()
	}
}

func (c *Chat) OnMessage(sender int, message Message) {
	if message.Epoch < c.epoch {
		return
	}
	if message.Epoch > c.epoch {
		if c.role == "coordinator" {
			c.wait()
		}
		c.role = "follower"
		c.remember(message.Epoch, 0)
	}
	switch {
	case message.Type == "request vote":
		c.onVoteRequest(sender, message)
	case message.Type == "vote" && c.role == "candidate":
		c.onVote(sender)
	case message.Type == "append":
		c.onAppend(sender, message)
	case message.Type == "stored" && c.role == "coordinator":
		c.onStored(sender, message.Length)
	case message.Type == "mismatch" && c.role == "coordinator" && message.Start == c.next[sender]:
		c.next[sender]--
		c.sendEntries(sender)
	}
}

func (c *Chat) OnRequest(request Values) {
	text := request.Text("text")
	if c.role != "coordinator" {
		return
	}
	if c.has(text, c.committed) {
		c.Report(Values{"confirmed": text})
	} else if !c.has(text, len(c.log)) {
		c.append(text)
	}
}

func (c *Chat) onVoteRequest(candidate int, message Message) {
	last := c.epochBefore(len(c.log))
	isUpToDate := message.Previous > last || message.Previous == last && message.Length >= len(c.log)
	if isUpToDate && (c.vote == 0 || c.vote == candidate) {
		c.remember(c.epoch, candidate)
		c.Send(candidate, Message{Type: "vote", Epoch: c.epoch})
		c.wait()
	}
}

func (c *Chat) onVote(voter int) {
	c.voters[voter] = true
	if c.isMajority(len(c.voters)) {
		c.role = "coordinator"
		c.next, c.stored = map[int]int{}, map[int]int{}
		for _, peer := range c.Peers {
			c.next[peer], c.stored[peer] = len(c.log), 0
		}
		c.append("")
	}
}

func (c *Chat) remember(epoch, vote int) {
	c.epoch, c.vote = epoch, vote
	c.Store(Values{"epoch": epoch, "vote": vote})
}

func (c *Chat) wait() {
	c.SetTimer("silence", 0.6+0.6*c.Random())
}

func (c *Chat) append(text string) {
	c.log = append(c.log, Entry{c.epoch, text})
	c.Store(Values{"log": c.log})
	c.replicate()
}

func (c *Chat) replicate() {
	for peer := range c.next {
		c.sendEntries(peer)
	}
	c.SetTimer("heartbeat", 0.25)
}

func (c *Chat) sendEntries(peer int) {
	start := c.next[peer]
	c.Send(peer, Message{"append", c.epoch, start, c.epochBefore(start), 0, c.committed, c.log[start:]})
}

func (c *Chat) onStored(peer, length int) {
	if length > c.stored[peer] {
		c.stored[peer] = length
	}
	c.next[peer] = c.stored[peer]
	copies := 1
	for _, stored := range c.stored {
		if stored >= length {
			copies++
		}
	}
	if c.isMajority(copies) && c.epochBefore(length) == c.epoch {
		texts := c.commit(length)
		for _, text := range texts {
			c.Report(Values{"confirmed": text})
		}
		if len(texts) > 0 {
			c.replicate()
		}
	}
}

func (c *Chat) onAppend(coordinator int, message Message) {
	c.role = "follower"
	c.wait()
	start := message.Start
	if start > len(c.log) || c.epochBefore(start) != message.Previous {
		c.Send(coordinator, Message{Type: "mismatch", Epoch: c.epoch, Start: start})
		return
	}
	length := start + len(message.Entries)
	for index, entry := range message.Entries {
		if start+index >= len(c.log) || c.log[start+index] != entry {
			c.log = append(c.log[:start], message.Entries...)
			c.Store(Values{"log": c.log})
			break
		}
	}
	c.Send(coordinator, Message{Type: "stored", Epoch: c.epoch, Length: length})
	if message.Committed < length {
		length = message.Committed
	}
	c.commit(length)
}

func (c *Chat) commit(length int) []string {
	if length <= c.committed {
		return nil
	}
	shownCount := len(c.texts(c.committed))
	c.committed = length
	c.Report(Values{"chat": c.texts(length)})
	return c.texts(length)[shownCount:]
}

func (c *Chat) texts(length int) (texts []string) {
	for index, entry := range c.log {
		if index < length && entry.Text != "" {
			texts = append(texts, entry.Text)
		}
	}
	return texts
}

func (c *Chat) has(text string, length int) bool {
	for _, other := range c.texts(length) {
		if other == text {
			return true
		}
	}
	return false
}

func (c *Chat) epochBefore(index int) int {
	if index == 0 {
		return 0
	}
	return c.log[index-1].Epoch
}

func (c *Chat) isMajority(count int) bool {
	return 2*count > len(c.Peers)+1
}

func main() {
	RunExercise("replicated-chat", func(node *Node) Handlers[Message] { return &Chat{Node: node} })
}
