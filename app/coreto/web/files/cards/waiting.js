// Waits until the cluster has reported something.

import { app } from "../frame/app.js";
import { clusterHistory } from "../frame/stream.js";
import { isDecided } from "../model/cast.js";
import { player } from "./learner.js";

const WAIT_MS_MAX = 20_000; // maximum wait until the servers have reacted to a fault
const FRAMES_LATE = 2; // an event may miss the first frame after it
const POLL_MS = 50;

export const clusterNow = () => clusterHistory().newest;

/** A message that is sent before the election is over is repeated, and gets two entries. */
export const isElectionOver = () => isDecided(clusterNow());

/** The wait ends early if the card is skipped or the lesson is left. @param {() => boolean} condition */
export async function until(condition, limitMs = WAIT_MS_MAX) {
  const deadline = Date.now() + limitMs;
  while (!condition() && !player.isInterrupted && Date.now() < deadline)
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
}

/** Wait until the frames have everything that has happened so far. After a reload they are far behind. */
export async function catchUp() {
  const { now = 0 } = JSON.parse((await app.link.get("cards/now", {}).catch(() => "")) || "{}");
  await until(() => (clusterHistory().frames.at(-FRAMES_LATE)?.time ?? 0) > now);
}

/** Wait until the latest command has arrived in the frames, and then for its result. @param {() => boolean} condition */
export const afterCommand = (condition) => catchUp().then(() => until(condition));
