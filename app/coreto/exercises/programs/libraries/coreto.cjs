// The Node API of Coreto's exercises, for JavaScript. Don't edit this file: `coreto simulate` uses its own copy.
// It speaks version 1 of the protocol in `coreto guide node-protocol`.
"use strict";
const fs = require("node:fs");

const OWN_FILE = require("node:path").basename(process.argv[1]);
const MARK = "@coreto ";
const ACTIONS_MAX = 30000; // ends a loop that sends forever
const SHOWN_DEPTH_MAX = 6; // an object may contain itself

/** @typedef {Record<string, any>} Values */

/** @type {Values} The event that is being handled. */
let event = {};
/** @type {string[]} Its actions so far, as JSON, so that changing a value later doesn't change them. */
let actions = [];
let randomState = 0;
/** @type {Map<number, Map<string, string>>} */
const disks = new Map();

/** One process of a distributed system. Override the handlers, and call the actions from them. */
class Node {
  constructor() {
    /** @type {number} This node's number, from 1. */
    this.id = event.node;
    /** @type {number[]} The numbers of all other nodes. */
    this.peers = event.peers;
    /** @type {Values} The task's set-up data for this node, if it has any. */
    this.setup = event.setup ?? {};
  }

  /** The node has started, or restarted after a crash. Create its variables here. */
  onStart() {}

  /** @param {number} _sender @param {Values} _message */
  onMessage(_sender, _message) {}

  /** @param {string} _name */
  onTimer(_name) {}

  /** A client has sent a request, as defined by the task. @param {Values} _request */
  onRequest(_request) {}

  /** Sends a copy of an object to a node. @param {number} receiver @param {Values} message */
  send(receiver, message) {
    act(`"action":"send","to":${toJson(receiver)},"message":${toJson(message)}`);
  }

  /** Calls `onTimer(name)` once. Replaces a running timer of that name. @param {string} name @param {number} seconds */
  setTimer(name, seconds) {
    act(`"action":"set_timer","name":${toJson(name)},"seconds":${toJson(seconds)}`);
  }

  /** @param {string} name */
  cancelTimer(name) {
    act(`"action":"cancel_timer","name":${toJson(name)}`);
  }

  /** Writes values to disk atomically, as in `store({ epoch: 3, vote: 1 })`. @param {Values} values */
  store(values) {
    act(`"action":"store","values":${toJson(values)}`);
    for (const [name, value] of Object.entries(values)) disks.get(this.id)?.set(name, JSON.stringify(value));
  }

  /** Returns a copy of a stored value, or else `fallback`. @param {string} name @param {any} fallback */
  load(name, fallback = null) {
    const stored = disks.get(this.id)?.get(name);
    return stored === undefined ? fallback : JSON.parse(stored);
  }

  /** Sends the judge a result, as in `report({ coordinator: 3 })`. @param {Values} result */
  report(result) {
    act(`"action":"report","result":${toJson(result)}`);
  }

  /** @returns {number} This node's own time, in seconds. */
  now() {
    return event.now;
  }

  /** @returns {number} A number from 0 up to 1, which the run's seed determines. So does `Math.random()`. */
  random() {
    return nextRandom();
  }
}

/**
 * Runs nodes of this class until Coreto closes the input.
 * @param {string} exercise @param {new () => Node} NodeClass
 */
function runExercise(exercise, NodeClass) {
  replaceClocksAndOutput();
  /** @type {Map<number, Node>} */
  const nodes = new Map();
  write(`${MARK}${JSON.stringify({ protocol: 1, exercise })}\n`);
  for (const line of inputLines()) {
    event = JSON.parse(line);
    actions = [];
    randomState = event.seed;
    /** @type {Values} */
    let details = {};
    if (event.inspect) watchForEndlessLoop();
    try {
      handle(nodes, NodeClass);
    } catch (error) {
      details = { error: String(error), line: ownLine(error instanceof Error ? error.stack : "") };
    }
    if (handlerCount) Atomics.store(handlerCount, 0, 0);
    if (event.inspect) details.variables = variablesOf(nodes.get(event.node));
    const more = event.inspect || details.error ? `,${JSON.stringify(details).slice(1, -1)}` : "";
    write(`${MARK}{"actions":[${actions.join(",")}]${more}}\n`);
  }
  process.exit(0);
}

/** @param {Map<number, Node>} nodes @param {new () => Node} NodeClass */
function handle(nodes, NodeClass) {
  if (event.event === "start") {
    const stored = Object.entries(event.disk).map(([name, value]) => [name, JSON.stringify(value)]);
    disks.set(event.node, new Map(/** @type {[string, string][]} */ (stored)));
    nodes.delete(event.node);
    nodes.set(event.node, new NodeClass());
  }
  const node = /** @type {Node} */ (nodes.get(event.node));
  /** @type {unknown} */
  let result;
  if (event.event === "message") result = node.onMessage(event.sender, event.message);
  else if (event.event === "timer") result = node.onTimer(event.name);
  else if (event.event === "request") result = node.onRequest(event.request);
  else result = node.onStart();
  if (result instanceof Promise) throw new TypeError("a handler can't be async: set a timer instead");
}

/** @param {string} fields */
function act(fields) {
  if (actions.length >= ACTIONS_MAX) throw new RangeError(`more than ${ACTIONS_MAX} actions in one handler`);
  actions.push(event.inspect ? `{${fields},"line":${ownLine(new Error().stack)}}` : `{${fields}}`);
}

/** @param {unknown} value */
function toJson(value) {
  requirePlain(value);
  return JSON.stringify(value);
}

/** Refuses what `JSON.stringify` would silently change, such as a Set or `undefined`. @param {any} value */
function requirePlain(value) {
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return;
  if (Array.isArray(value)) {
    for (const item of value) requirePlain(item);
  } else if (typeof value === "object" && !(Symbol.iterator in value)) {
    for (const key in value) requirePlain(value[key]);
  } else {
    const kind = typeof value === "object" ? `a ${value.constructor.name}` : String(value);
    throw new TypeError(`got ${kind}, but a node can use only null, booleans, numbers, strings, arrays and objects`);
  }
}

/** Returns the innermost line of the student's file in a stack trace, or 0. @param {string | undefined} stack */
function ownLine(stack) {
  const frames = (stack ?? "").split("\n").filter((frame) => frame.trimStart().startsWith("at "));
  const frame = frames.find((text) => text.includes(`${OWN_FILE}:`));
  return Number(frame?.match(/:(\d+):\d+\)?$/)?.[1] ?? 0);
}

/** @param {Node | undefined} node */
function variablesOf(node) {
  const own = Object.entries(node ?? {}).filter(([name]) => !["id", "peers", "setup"].includes(name));
  return Object.fromEntries(own.map(([name, value]) => [name, shown(value, 0)]));
}

/** Returns any value as one that JSON can hold. @param {any} value @param {number} depth @returns {unknown} */
function shown(value, depth) {
  if (value === undefined || value === null) return null;
  if (typeof value === "function" || value instanceof Node) return "<function>";
  if (typeof value !== "object") return typeof value === "boolean" || Number.isFinite(value) ? value : String(value);
  if (depth > SHOWN_DEPTH_MAX) return "…";
  if (Symbol.iterator in value && !(value instanceof Map)) return Array.from(value, (item) => shown(item, depth + 1));
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  return Object.fromEntries(entries.map(([key, item]) => [key, shown(item, depth + 1)]));
}

/** A counter, scrambled by multiplications and shifts. */
function nextRandom() {
  randomState = (randomState + 0x9e3779b9) | 0;
  let bits = Math.imul(randomState ^ (randomState >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return ((bits ^ (bits >>> 16)) >>> 0) / 2 ** 32;
}

function replaceClocksAndOutput() {
  Math.random = nextRandom;
  Date.now = () => Math.round(event.now * 1000);
  const refuse = () => {
    throw new TypeError("time is simulated: use this.setTimer(name, seconds)");
  };
  Object.assign(globalThis, { setTimeout: refuse, setInterval: refuse });
  // The event loop never runs, so a stream must not keep its output for later.
  for (const stream of [process.stdout, process.stderr]) {
    Object.assign(stream, { write: (/** @type {string | Uint8Array} */ text) => (write(text), true) });
  }
}

/** @param {string | Uint8Array} text */
function write(text) {
  const bytes = typeof text === "string" ? Buffer.from(text) : text;
  for (let done = 0; done < bytes.length;) {
    try {
      done += fs.writeSync(1, bytes, done);
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== "EAGAIN") throw error;
    }
  }
}

function* inputLines() {
  let buffer = Buffer.alloc(1 << 16);
  for (let length = 0; ;) {
    if (length === buffer.length) buffer = Buffer.concat([buffer, buffer]);
    const count = fs.readSync(0, buffer, length, buffer.length - length, null);
    if (count === 0) return;
    length += count;
    if (buffer[length - 1] !== 10) continue; // Coreto sends one line, and then waits
    yield buffer.toString("utf8", 0, length);
    length = 0;
  }
}

/** @type {Int32Array | undefined} The number of the running handler call, or 0, for the thread below. */
let handlerCount;
let inspectedCount = 0;

/** If a handler doesn't return, another thread pauses it for a moment, and tells Coreto its line. */
function watchForEndlessLoop() {
  handlerCount ??= new Int32Array(new SharedArrayBuffer(4));
  Atomics.store(handlerCount, 0, ++inspectedCount);
  if (inspectedCount > 1) return;
  const watch = () => {
    const { count, file } = require("node:worker_threads").workerData;
    const session = new (require("node:inspector").Session)();
    const scripts = new Set();
    let seen = -1;
    let isConnected = false;
    session.on("Debugger.scriptParsed", ({ params }) => params.url.endsWith(file) && scripts.add(params.scriptId));
    session.on("Debugger.paused", ({ params }) => {
      const frame = params.callFrames.find(({ location }) => scripts.has(location.scriptId));
      if (frame) require("node:fs").writeSync(1, `@coreto {"running_line":${frame.location.lineNumber + 1}}\n`);
      session.post("Debugger.resume");
    });
    setInterval(() => {
      const previous = seen;
      seen = Number(Atomics.load(count, 0));
      if (seen === 0 || seen !== previous) return;
      if (!isConnected) {
        session.connectToMainThread();
        session.post("Debugger.enable");
        isConnected = true;
      }
      session.post("Debugger.pause");
    }, 250);
  };
  const { Worker } = require("node:worker_threads");
  new Worker(`(${watch})()`, { eval: true, workerData: { count: handlerCount, file: OWN_FILE } }).unref();
}

module.exports = { Node, runExercise };
