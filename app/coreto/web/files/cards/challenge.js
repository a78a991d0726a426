// Carries out what a learner types in a challenge, and waits for the verdict of model/challenge.js.

import { commandsOf, isCommand } from "../chat/commands.js";
import { talk } from "../chat/register.js";
import { app, goLive } from "../frame/app.js";
import { clusterHistory } from "../frame/stream.js";
import { sandboxMoves } from "../tabs/lamport.js";
import { objectionsTo } from "../model/challenge.js";
import { isFinal } from "../model/facts.js";
import { socketSurprises } from "../sockets/sandbox.js";
import { language } from "../texts/catalogue.js";
import { chatTexts } from "../texts/chat.js";
import { logIn, write } from "./action.js";
import { confirmed } from "./confirmation.js";
import { afterCommand, catchUp, isElectionOver, until } from "./waiting.js";

const GOAL_TIMEOUT_MS = 10_000; // maximum wait until the goal is reached; an election or a round of clocks may be under way
const STEADY_MS = 1500; // a goal must hold this long: any election leaves the cluster without a coordinator for a moment
const ELECTION_MS = 5000; // maximum wait after a command; under some faults no election ends
const REPLY_LINES_MAX = 40;

/** The help for one command, or else for the faults. @param {string} commandName */
async function helpFor(commandName = "") {
  const commands = await commandsOf(talk);
  const matches = commands.filter(({ name, aliases }) => [name, ...aliases].includes(commandName.replace(/^\//, "")));
  return (matches.length ? matches : commands.filter(({ group }) => group === "lab")).map(
    (command) => `${command.example}: ${command.help}`,
  );
}

/** @param {string} text @param {string} [channel] */
async function send(text, channel) {
  const error = await logIn();
  return error ? { error } : { messages: [{ ...(await write(text, channel)), time: clusterHistory().last }] };
}

/** Run a command, and ask its question if it has one. @param {string} line @returns {Promise<any>} */
async function runAndAsk(line) {
  const answer = await app.link.post("run", { line, lang: language() });
  if (!answer.confirm) return answer;
  const { titles, yes } = chatTexts();
  const isConfirmed = await confirmed({ title: titles.confirm, warning: answer.done, yes });
  return runAndAsk(isConfirmed ? answer.confirm : "no");
}

/** Write a message, or type a command. @param {string} line */
export async function enterLine(line) {
  goLive();
  if (!isCommand(line)) return send(line);
  const { command, arguments: commandArguments } = await talk.ask("read", { line });
  if (command === "help") return { reply: await helpFor(commandArguments.command) };
  if (command === "publish") return send(commandArguments.text, commandArguments.channel);
  const { error, done = "", sentences = [done] } = await runAndAsk(line);
  if (error) return { error };
  await catchUp();
  await until(isElectionOver, ELECTION_MS);
  return { reply: sentences.slice(0, REPLY_LINES_MAX) };
}

/** @param {import("./types.js").Card} card @param {import("./types.js").Attempt} attempt */
export async function judge(card, attempt) {
  if (card.tab.startsWith("sockets")) return socketSurprises(card, true);
  const currentObjections = () => objectionsTo(card, clusterHistory(), attempt, sandboxMoves());
  if (card.moves.length) return currentObjections();
  const deadline = Date.now() + GOAL_TIMEOUT_MS;
  let lastObjectionAt = Date.now();
  await afterCommand(() => {
    const objections = currentObjections();
    if (!objections.length) return Date.now() > lastObjectionAt + STEADY_MS;
    lastObjectionAt = Date.now();
    return objections.some(isFinal) || lastObjectionAt > deadline;
  });
  return currentObjections();
}
