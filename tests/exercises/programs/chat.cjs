const { Node, runExercise } = require("./coreto.js");

class Chat extends Node {
  onStart() {
    this.epoch = this.load("epoch", 0);
    this.vote = this.load("vote", 0);
    this.log = this.load("log", []);
    this.committed = 0;
    this.role = "follower";
    this.wait();
  }

  onTimer(name) {
    if (name === "silence" && this.role !== "coordinator") {
      this.role = "candidate";
      this.remember(this.epoch + 1, this.id);
      this.voters = new Set([this.id]);
      const length = this.log.length;
      const request = { type: "request vote", epoch: this.epoch, previous: this.epochBefore(length), length };
      for (const peer of this.peers) this.send(peer, request);
      this.wait();
    } else if (name === "heartbeat" && this.role === "coordinator") {
      this.replicate();
    }
  }

  onMessage(sender, message) {
    if (message.epoch < this.epoch) return;
    if (message.epoch > this.epoch) {
      if (this.role === "coordinator") this.wait();
      this.role = "follower";
      this.remember(message.epoch, 0);
    }
    if (message.type === "request vote") this.onVoteRequest(sender, message);
    else if (message.type === "vote" && this.role === "candidate") this.onVote(sender);
    else if (message.type === "append") this.onAppend(sender, message);
    else if (message.type === "stored" && this.role === "coordinator") this.onStored(sender, message.length);
    else if (message.type === "mismatch" && this.role === "coordinator" && message.start === this.next[sender]) {
      this.next[sender]--;
      this.sendEntries(sender);
    }
  }

  onRequest({ text }) {
    if (this.role !== "coordinator") return;
    if (this.texts(this.committed).includes(text)) this.report({ confirmed: text });
    else if (!this.texts(this.log.length).includes(text)) this.append(text);
  }

  onVoteRequest(candidate, { previous, length }) {
    const last = this.epochBefore(this.log.length);
    const isUpToDate = previous > last || (previous === last && length >= this.log.length);
    if (isUpToDate && (this.vote === 0 || this.vote === candidate)) {
      this.remember(this.epoch, candidate);
      this.send(candidate, { type: "vote", epoch: this.epoch });
      this.wait();
    }
  }

  onVote(voter) {
    this.voters.add(voter);
    if (!this.isMajority(this.voters.size)) return;
    this.role = "coordinator";
    this.next = Object.fromEntries(this.peers.map((peer) => [peer, this.log.length]));
    this.stored = Object.fromEntries(this.peers.map((peer) => [peer, 0]));
    this.append("");
  }

  remember(epoch, vote) {
    Object.assign(this, { epoch, vote });
    this.store({ epoch, vote });
  }

  wait() {
    this.setTimer("silence", 0.6 + 0.6 * Math.random());
  }

  append(text) {
    this.log.push({ epoch: this.epoch, text });
    this.store({ log: this.log });
    this.replicate();
  }

  replicate() {
    for (const peer of this.peers) this.sendEntries(peer);
    this.setTimer("heartbeat", 0.25);
  }

  sendEntries(peer) {
    const { epoch, committed } = this;
    const start = this.next[peer];
    const entries = this.log.slice(start);
    this.send(peer, { type: "append", epoch, start, previous: this.epochBefore(start), entries, committed });
  }

  onStored(peer, length) {
    this.next[peer] = this.stored[peer] = Math.max(this.stored[peer], length);
    const copies = 1 + Object.values(this.stored).filter((stored) => stored >= length).length;
    if (this.isMajority(copies) && this.epochBefore(length) === this.epoch) {
      const texts = this.commit(length);
      for (const text of texts) this.report({ confirmed: text });
      if (texts.length) this.replicate();
    }
  }

  onAppend(coordinator, { start, previous, entries, committed }) {
    this.role = "follower";
    this.wait();
    if (start > this.log.length || this.epochBefore(start) !== previous) {
      this.send(coordinator, { type: "mismatch", epoch: this.epoch, start });
      return;
    }
    const length = start + entries.length;
    if (entries.some((entry, index) => this.log[start + index]?.epoch !== entry.epoch)) {
      this.log = [...this.log.slice(0, start), ...entries];
      this.store({ log: this.log });
    }
    this.send(coordinator, { type: "stored", epoch: this.epoch, length });
    this.commit(Math.min(committed, length));
  }

  commit(length) {
    if (length <= this.committed) return [];
    const shownCount = this.texts(this.committed).length;
    this.committed = length;
    this.report({ chat: this.texts(length) });
    return this.texts(length).slice(shownCount);
  }

  texts(length) {
    return this.log.slice(0, length).flatMap((entry) => entry.text || []);
  }

  epochBefore(index) {
    return index > 0 ? this.log[index - 1].epoch : 0;
  }

  isMajority(count) {
    return 2 * count > this.peers.length + 1;
  }
}

runExercise("replicated-chat", Chat);
