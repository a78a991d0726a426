// The students' phones. Each runs the web chat's own `Link` and `Talk`, without the views.
// Every line on stdin is a JSON list of a command's name and its arguments, and gets one JSON line in reply.

import http from "node:http";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

import { Link } from "../../../app/coreto/page/files/base/link.js";
import { Talk } from "../../../app/coreto/page/files/chat/talk.js";

const CONNECTIONS_PER_BROWSER = 6;
const WRITE_PAUSE_MS = 10_000; // on average
const SEARCHES = ["aula", "relógio", "mensagem 7", "aluno1", "inexistente"];

const address = new URL(process.argv[2]);
/** The connection pool of each tab. @type {Map<string, http.Agent>} */
const agents = new Map();
/** @type {Phone[]} */
let phones = [];
let isChatting = false;
/** @type {{ text: string, began: number, ended: number, is_stored: boolean }[]} */
const writes = [];
/** @type {string[]} */
const errors = [];
const now = () => Date.now() / 1000;

/**
 * Like a browser's `fetch`. Node's own can't choose its source address.
 * @param {string} path
 * @param {{ method?: string, headers: Record<string, string>, body?: string, signal?: AbortSignal }} options
 * @returns {Promise<Response>}
 */
function fetchAsPhone(path, { method = "GET", headers, body, signal }) {
  const agent = agents.get(headers["X-Coreto-Tab"]);
  return new Promise((resolve, reject) => {
    const options = { method, agent, signal, headers: { ...headers, Origin: address.origin } };
    http
      .request(new URL(path, address), options)
      .on("response", (reply) => resolve(new Response(Readable.toWeb(reply), { status: reply.statusCode })))
      .on("error", reject)
      .end(body);
  });
}

Object.assign(globalThis, { fetch: fetchAsPhone, addEventListener() {}, document: { addEventListener() {} } });

class Phone {
  /** @param {{ user: string, host: string }} student */
  constructor({ user, host }) {
    this.user = user;
    this.link = new Link(
      address.hash.slice("#k=".length),
      (line) => this.talk.hear(line),
      () => {},
    );
    this.talk = new Talk(
      (path, data) => this.link.post(path, data),
      () => {},
    );
    this.chatting = Promise.resolve();
    const agent = new http.Agent({ keepAlive: true, maxSockets: CONNECTIONS_PER_BROWSER, localAddress: host });
    agents.set(this.link.headers["X-Coreto-Tab"], agent);
  }

  async enter() {
    this.check(await this.talk.enter(this.user));
    while (this.talk.user && !this.talk.stretch.isLoaded) await sleep(50);
  }

  async scrollBack() {
    while (this.talk.stretch.hasOlder && !this.talk.stretch.hasNewer) await this.talk.loadMore("older");
    this.talk.goToEnd();
  }

  async chat() {
    for (let count = 0; ; count += 1) {
      const nextAt = Date.now() + 2 * Math.random() * WRITE_PAUSE_MS;
      while (isChatting && Date.now() < nextAt) await sleep(200);
      if (!isChatting) return;
      const text = `${this.user} ${count}`;
      const began = now();
      this.talk.seeEnd();
      const answer = this.check(await this.talk.write(this.talk.place, text));
      writes.push({ text, began, ended: now(), is_stored: !answer.error });
    }
  }

  /** @param {{ error?: string }} answer */
  check(answer) {
    if (answer.error) errors.push(answer.error);
    return answer;
  }
}

/** @param {(phone: Phone, number: number) => Promise<unknown>} act */
const together = async (act) => void (await Promise.all(phones.map(act)));

const commands = {
  /** @param {{ user: string, host: string }[]} students */
  connect(students) {
    phones = students.map((student) => new Phone(student));
    for (const phone of phones) phone.link.open();
  },
  enter: () => together((phone) => phone.enter()),
  scroll: () => together((phone) => phone.scrollBack()),
  search: () =>
    together(async (phone, number) =>
      phone.check(await phone.talk.ask("search", { text: SEARCHES[number % SEARCHES.length] })),
    ),
  chat() {
    isChatting = true;
    for (const phone of phones) phone.chatting = phone.chat();
  },
  async stop() {
    isChatting = false;
    await together((phone) => phone.chatting);
    return { writes, errors };
  },
  screens: () => phones.map(({ talk }) => [talk.place, talk.stretch.messages.map((message) => message.text)]),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...values] = JSON.parse(line);
  console.log(JSON.stringify((await commands[name](...values)) ?? null));
}
process.exit();
