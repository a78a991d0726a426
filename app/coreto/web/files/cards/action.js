// Carries out the action of a card on the cluster, and watches what the cluster does.

import { isCommand, runLine } from "../chat/commands.js";
import { talk } from "../chat/register.js";
import { HOME } from "../chat/talk.js";
import { logInAsTeacher } from "../chat/teacher-login.js";
import { change, page, runCommand } from "../frame/app.js";
import { clusterHistory } from "../frame/stream.js";
import { claimants } from "../model/cast.js";
import { roundAt } from "../model/clocks.js";
import { conditionAfter } from "../model/condition.js";
import { isFinal, surprisesOf } from "../model/facts.js";
import { isCut, isPresent, servers } from "../model/cluster.js";
import { currentCheck, quorum } from "../model/health.js";
import { isReported } from "../model/log.js";
import { isGone } from "../model/machines.js";
import { socketSurprises } from "../sockets/sandbox.js";
import { lessonTexts } from "../texts/lessons.js";
import { listing, loadLessons } from "./listing.js";
import { clockShifts } from "./restoring.js";
import { afterCommand, catchUp, clusterNow, isElectionOver, until } from "./waiting.js";

/** @typedef {import("./types.js").Card} Card */
/** @typedef {import("./types.js").Outcome} Outcome */
/** @typedef {import("./types.js").Presented} Presented */

/** Whether the clocks were compared since one of them was turned. */
const hasClockRound = () => roundAt(clusterHistory(), clusterHistory().last) !== undefined;

/**
 * Without a majority, a message is refused only if every server has noticed that. A coordinator would still take it, and
 * a follower would forward it across a cut; then nobody could say whether it was stored.
 */
function isOutcomeCertain() {
  const state = clusterNow();
  const isForwarding = servers(state).some((server) => isPresent(server) && isCut(state, server.name, server.follows));
  return (
    quorum(state).enough || (!claimants(state).length && !isForwarding && Boolean(currentCheck(state)?.is_refusing))
  );
}

/** Log in under the name with which cards write, and return the error, or "". @returns {Promise<string>} */
export async function logIn() {
  const { teacher, guest } = lessonTexts();
  const isShared = Boolean(page.here.phone || page.here.terminal);
  // A teacher who has tried the lesson alone before the class came is no guest.
  if (isShared && talk.user === guest && !talk.lobby.protected.includes(teacher)) await talk.enter(teacher);
  if (!isShared && !talk.user) await loadLessons(); // a name may have been typed at the prompt meanwhile
  return logInAsTeacher(talk, isShared ? teacher : listing.user || guest, isShared);
}

/** @param {string} line @returns {Promise<Outcome>} */
export async function write(line, channel = HOME) {
  const text = line.replace(/^\/\//, "/");
  await afterCommand(isOutcomeCertain); // the page may not have heard of the fault just before this line
  const { error, code, index = 0 } = await talk.write(channel, text);
  const failed = talk.unsent.findLast((one) => one.state === "failed" && one.text === text);
  if (failed) talk.outbox.withdraw(failed); // the card reports it, and the chat need not
  if (index) await until(() => isReported(clusterNow(), index));
  return { text, code: error ? code || "unknown" : "", index, user: talk.user };
}

/** The later line of a card that sets the same disk back to its normal speed. @param {string} line @param {Card} card */
function undoOf(line, { action }) {
  const undo = line.replace(/\S+$/, "0");
  return action.slice(action.indexOf(line) + 1).includes(undo) ? undo : undefined;
}

/** Type one command, and return why it was refused, or "". @param {string} command @param {string} line @param {Card} card @returns {Promise<string>} */
async function runCardCommand(command, line, card) {
  if (command === "kill" && isGone(clusterNow(), line.split(/\s+/)[1])) return ""; // a student has done it by hand
  if (command === "show") {
    await runLine(talk, HOME, line);
    return "";
  }
  const answer = await runCommand(line, command === "slow-disk" ? undoOf(line, card) : undefined);
  // A card is a script, which isn't asked before an irreversible decision.
  const { error } = command === "class" && answer.confirm ? await runCommand(answer.confirm) : answer;
  if (error) return error;
  if (command === "partition") await afterCommand(isElectionOver);
  if (command === "skew" && card.tab === "clocks") await afterCommand(hasClockRound);
  return "";
}

/** Type the lines of a card, up to one that is refused. @param {Card} card */
async function runCardLines(card) {
  const outcomes = /** @type {Outcome[]} */ ([]);
  const commands = /** @type {{ command: string, line: string }[]} */ ([]);
  let error = card.action.every(isCommand) ? "" : await logIn();
  for (const line of card.action) {
    if (error) break;
    if (isCommand(line)) {
      const { command } = await talk.ask("read", { line }); // a lesson may use any name of a command
      commands.push({ command, line });
      error = await runCardCommand(command, line, card);
    } else outcomes.push(await write(line));
  }
  if (error) change({ notice: "" }); // the card shows it
  return { outcomes, typed: commands, error };
}

/**
 * Carry out a card's action, and wait until the cluster has done what the card claims.
 * @param {Card} card
 * @param {Presented} shown
 * @param {import("../model/condition.js").Condition} previousCondition
 * @returns {Promise<Partial<Presented>>}
 */
export async function perform(card, { vacant, earlier, began }, previousCondition) {
  const history = clusterHistory();
  const unchangedState = { acted: history.last, moment: history.last, condition: previousCondition };
  if (vacant.length) return { ...unchangedState, surprises: [{ kind: "vacant", names: vacant }] };
  if (card.tab.startsWith("sockets")) return { ...unchangedState, surprises: await socketSurprises(card) };
  const { outcomes, typed, error } = await runCardLines(card);
  const message = [...earlier, ...outcomes].at(-1);
  const currentSurprises = () =>
    error ? [{ kind: "error", text: error }] : surprisesOf(card, { history, began, message });
  if (card.action.length + card.facts.length) await catchUp();
  if (!error) await until(() => !currentSurprises().length || currentSurprises().some(isFinal));
  const condition = conditionAfter(previousCondition, typed, history, clockShifts());
  return { ...unchangedState, outcomes, surprises: currentSurprises(), moment: history.last, condition };
}
