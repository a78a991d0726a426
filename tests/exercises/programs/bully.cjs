const { Node, runExercise } = require("./coreto.js");

class Bully extends Node {
  onStart() {
    this.startElection();
  }

  onMessage(sender, message) {
    if (message.type === "ELECTION") {
      this.send(sender, { type: "OK" });
      if (this.role === "follower") this.startElection();
    } else if (message.type === "OK" && this.role === "candidate") {
      this.role = "waiting";
      this.cancelTimer("no answer");
      this.setTimer("silence", 1.0);
    } else if (message.type === "COORDINATOR" && sender > this.id) {
      this.role = "follower";
      this.report({ coordinator: sender });
      this.cancelTimer("no answer");
      this.setTimer("silence", 1.0);
    }
  }

  onTimer(name) {
    if (name === "no answer") {
      this.role = "coordinator";
      this.report({ coordinator: this.id });
      this.announce();
    } else if (name === "heartbeat" && this.role === "coordinator") {
      this.announce();
    } else if (name === "silence") {
      this.startElection();
    }
  }

  startElection() {
    this.role = "candidate";
    for (const peer of this.peers) if (peer > this.id) this.send(peer, { type: "ELECTION" });
    this.cancelTimer("silence");
    this.setTimer("no answer", 0.2);
  }

  announce() {
    for (const peer of this.peers) this.send(peer, { type: "COORDINATOR" });
    this.setTimer("heartbeat", 0.3);
  }
}

runExercise("bully-election", Bully);
