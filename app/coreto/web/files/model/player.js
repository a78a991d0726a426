// The playhead: the moment of a history that the page shows, and how it moves.

import { History } from "./history.js";

export const SPEEDS = [1 / 32, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4];

export class Player {
  /** @param {import("./types.js").Told[]} standing */
  constructor(standing = []) {
    this.history = new History(standing);
    /** Whether the playhead stays at the newest frame. */
    this.live = true;
    this.playing = true;
    this.speed = 1;
    this.moment = 0;
  }

  /** The moment that is shown, in Unix seconds. */
  get at() {
    return this.live ? this.history.last : this.moment;
  }

  get state() {
    return this.history.stateAt(this.at);
  }

  /** The state events up to the shown moment. */
  toldUntil() {
    const { at } = this;
    return this.live ? this.history.told : this.history.told.filter(({ event }) => event.time <= at);
  }

  /** Move on by the seconds that passed on the screen; return the sample messages that were sent meanwhile. @param {number} seconds */
  advance(seconds) {
    if (this.live || !this.playing) return [];
    const previousMoment = this.moment;
    this.moment = Math.min(previousMoment + seconds * this.speed, this.history.last);
    return this.history.messages(previousMoment, this.moment);
  }

  /** Hold a moment. @param {number} moment */
  goTo(moment) {
    this.moment = Math.min(Math.max(moment, this.history.first), this.history.last);
    this.live = this.playing = false;
  }

  goLive() {
    this.live = this.playing = true;
    this.speed = 1;
  }

  /** The time of the next state event (direction 1) or the previous one (−1). @param {number} direction */
  neighbour(direction) {
    const { at } = this;
    const times = this.history.told.map(({ event }) => event.time).filter((time) => (time - at) * direction > 0);
    return times.length ? times.reduce((best, time) => ((time - best) * direction < 0 ? time : best)) : undefined;
  }
}
