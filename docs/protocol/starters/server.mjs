// A small server to begin your own from. It needs: npm install zeromq @msgpack/msgpack
//
// Start `coreto up --foreign-servers`, then `node server.mjs NAME [BROKER] [PROXY] [REFERENCE] [PROXY_SUB]`, several if
// you like. Each stores everything in a file of its own, sends it to the others, and fetches from them what it missed.

import { randomUUID } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import { Publisher, Reply, Request, Subscriber } from "zeromq";

const usual = ["server-1", "tcp://127.0.0.1:5556", "tcp://127.0.0.1:5557", "tcp://127.0.0.1:5560", "tcp://127.0.0.1:5558"];
const [name, broker, proxy, reference, proxySub] = usual.map((word, place) => process.argv[place + 2] ?? word);
const file = `${name}.log`;
const ANSWER_MS = 2000; // a server that needs longer is taken for dead
const CLOCK_MAX = 2 ** 31; // a greater Lamport timestamp is a mistake, and would spoil ours for ever
const SYNC_EVERY = 10; // requests

let [clock, offset] = [0, 0]; // Lamport's clock, and how far the coordinator's clock is ahead of this machine's (s)
const [events, users, channels] = [new Map(), new Set(), new Set()]; // all that is stored, by id; the names in it
const seen = new Map(); // how many events we have of each other server
let [others, coordinator] = [new Map(), ""]; // addresses of the other servers; who coordinates
const now = () => Date.now() / 1000;

// Returns a message with its stamps.
const pack = (service, data) => encode({ service, data: { ...data, timestamp: now() + offset, clock: ++clock } });

// Returns service and data of a message, and follows its Lamport clock.
function unpack(raw) {
  const { service, data } = decode(raw);
  if (Number.isInteger(data.clock) && data.clock <= CLOCK_MAX) clock = Math.max(clock, data.clock);
  return [service, data];
}

// Returns the reply of another program, null if there is none in time.
async function ask(address, service, data = {}) {
  const socket = new Request({ linger: 0, receiveTimeout: ANSWER_MS }); // a new one: without a reply it is stuck
  try {
    socket.connect(address);
    await socket.send(pack(service, data));
    return unpack((await socket.receive())[0])[1];
  } catch {
    return null;
  } finally {
    socket.close();
  }
}

// What is stored: events, the same at every server, though perhaps in another order.

function keep(event) {
  events.set(event.id, event);
  ({ login: users, channel: channels })[event.service]?.add(event.name);
}

function store(found) {
  for (const event of found.filter(({ id }) => !events.has(id))) {
    appendFileSync(file, `\n${JSON.stringify(event)}`); // in a new line, as a crash may have cut off the last one
    keep(event);
  }
}

// Stores an event here and at the other servers, before the client gets its reply.
async function write(service, name, body = {}) {
  if (typeof name !== "string") throw new Error("falta um nome");
  const event = { id: randomUUID(), service, name, ...body };
  store([event]);
  await Promise.all([...others.values()].map((address) => ask(address, "store", { events: [event] })));
  return { status: "sucesso" };
}

async function publish(service, topic, known, body) {
  if (!known.has(topic)) throw new Error(`${topic} não existe`);
  await write(service, topic, body);
  await publisher.send([topic, pack(service, body)]);
  return { status: "OK" };
}

// What clients ask for; each function returns the data of the reply.
const forClients = {
  users: () => ({ users: [...users].sort() }),
  channels: () => ({ channels: [...channels].sort() }),
  login: ({ user }) => write("login", user),
  channel({ channel }) {
    if (channels.has(channel) || channel === "servers") throw new Error(`o canal ${channel} já existe`);
    return write("channel", channel);
  },
  publish: ({ user, channel, message }) => publish("publish", channel, channels, { user, channel, message }),
  message: ({ src, dst, message }) => publish("message", dst, users, { src, dst, message }),
  history({ channel, user, after }) {
    const isWanted = (event) => (channel ? event.channel === channel : event.dst === user) && "message" in event;
    const rows = [...events.values()].filter(isWanted).map((event, place) => ({ ...event, seq: place + 1 }));
    return { messages: rows.slice(after ?? -10) };
  },
};

// What other servers ask for.
const forServers = {
  store: ({ events }) => store(events),
  events: ({ after }) => ({ events: [...events.values()].slice(after, after + 100) }),
  election: () => ({ status: "OK", coordinator }),
  clock({ time }) {
    if (time) offset = time - now();
    return { time: now() + offset };
  },
};

// Replies to each request exactly once: a REP socket that skips one never gets another.
async function answer(socket, services) {
  let requests = 0;
  for await (const [raw] of socket) {
    let [service, data, reply] = ["error"];
    try {
      [service, data] = unpack(raw);
      if (!Object.hasOwn(services, service)) throw new Error(`não conheço o serviço ${service}`);
      reply = await services[service](data);
    } catch (error) {
      reply = { status: "erro", message: error.message, description: error.message };
    }
    await socket.send(pack(service, reply));
    if (++requests % SYNC_EVERY === 0 && others.has(coordinator)) {
      const shown = await ask(others.get(coordinator), "clock");
      if (shown) offset = shown.time - now();
    }
  }
}

// Fetches what another server has and we lack; returns whether it answered.
async function fetchFrom(other, address) {
  for (;;) {
    const reply = await ask(address, "events", { after: seen.get(other) ?? 0 });
    if (!reply?.events?.length) return reply !== null;
    store(reply.events);
    seen.set(other, (seen.get(other) ?? 0) + reply.events.length);
  }
}

// Says that we live, and finds the others. Of all that live, the one with the highest rank coordinates.
async function lookAround() {
  await ask(reference, "heartbeat", { user: name, address });
  const alive = [];
  for (const row of (await ask(reference, "list"))?.list ?? [])
    if (row.name === name || (await fetchFrom(row.name, row.addr))) alive.push(row);
  others = new Map(alive.filter((row) => row.name !== name).map((row) => [row.name, row.addr]));
  const former = coordinator;
  coordinator = alive.sort((one, other) => other.rank - one.rank)[0]?.name ?? "";
  if (coordinator !== name || former === name) return;
  // The assignment's election: ask the others, then announce the winner.
  for (const place of others.values()) await ask(place, "election");
  await publisher.send(["servers", pack("election", { coordinator })]);
}

// Learns the coordinator from its announcements. ZeroMQ sends them only if somebody has subscribed.
async function listen() {
  const socket = new Subscriber();
  socket.connect(proxySub);
  socket.subscribe("servers");
  for await (const frames of socket)
    try {
      coordinator = unpack(frames.at(-1))[1].coordinator ?? coordinator;
    } catch {} // anybody can publish anything
}

appendFileSync(file, "");
for (const line of readFileSync(file, "utf8").split("\n"))
  try {
    keep(JSON.parse(line));
  } catch {} // empty, or cut off
const [publisher, peers, clients] = [new Publisher(), new Reply(), new Reply()]; // made only once
publisher.connect(proxy);
await peers.bind("tcp://127.0.0.1:*");
const address = peers.lastEndpoint;
answer(peers, forServers);
listen();
let mine = null;
while (!mine) mine = await ask(reference, "rank", { user: name, address });
await lookAround();
clients.connect(broker);
answer(clients, forClients);
console.log(`${name} has rank ${mine.rank}`);
for (;;) {
  await sleep(1000);
  await lookAround();
}
