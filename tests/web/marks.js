// The marks that the Log, Election and Lamport tabs draw for the frames of a run.

import { servers } from "../../app/coreto/web/files/model/cluster.js";
import {
  ANNOUNCEMENT,
  beginningOf,
  handicapsOf,
  phaseMarks,
  storyAt,
} from "../../app/coreto/web/files/model/election.js";
import { PeopleCounter, latestOf } from "../../app/coreto/web/files/model/happenings.js";
import { History } from "../../app/coreto/web/files/model/history.js";
import { entryOf, lengthOf } from "../../app/coreto/web/files/model/log.js";

export default function marksOf(frames) {
  const history = new History();
  const counter = new PeopleCounter("book");
  for (const frame of frames) {
    history.add(frame);
    counter.follow(history.writes.changes, 0);
  }
  const state = history.newest;
  const story = storyAt(history, history.last);
  const events = latestOf(counter.events, 6, ({ type }) => type === "send");
  const rowOf = (role) => Array.from({ length: lengthOf(role) }, (_, place) => entryOf(state, role, place + 1) ?? null);
  const storyEvents = story.told.map(({ event }) => event);
  return {
    logs: Object.fromEntries(servers(state).map((role) => [role.name, rowOf(role)])),
    sends: events.filter(({ type }) => type === "send").map(({ entry }) => entry.index),
    receipts: events.filter(({ type }) => type === "receive").map(({ isAssumed }) => isAssumed),
    winner: story.winner,
    unfit: handicapsOf(state, history.told).map(({ words }) => words.en),
    phases: phaseMarks(storyEvents, ANNOUNCEMENT + 1),
    beginning: beginningOf(story),
  };
}
