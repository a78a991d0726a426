// Reads lessons and seeds, and lets a random learner use the lesson player alone, without a browser.
//
// The cluster is a list of what has been done to it, and the journal keeps each version of that list. So a picture is
// right if its moment has exactly the actions of the cards up to its own.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

import { LessonPlayer, isShow } from "../../app/coreto/web/files/model/lesson-player.js";

const { lessons, seeds } = JSON.parse(readFileSync(0, "utf-8"));
const MOVES = 200;
const PAGES_MAX = 100;
const INPUTS =
  "onward onward onward advance advance advance forward predict predict back back enter help startOver giveUp";

const harmOf = ({ action }, place) => (action.every(isShow) ? [] : [`card ${place}`]);

class World {
  journal = [[], []];
  player = new LessonPlayer();
  run = null;
  shown = null;
  effect = undefined;

  constructor(seed) {
    this.random = seed;
  }

  below(limit) {
    this.random = (Math.imul(this.random, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.random / 2 ** 32) * limit);
  }

  pick(all) {
    return all[this.below(all.length)];
  }

  get cluster() {
    return this.journal.at(-1);
  }

  /** Change the cluster, or only let time pass. Return the moment. */
  record(cluster = this.cluster) {
    return this.journal.push(cluster) - 1;
  }

  /** What the answered cards before a place have done. */
  doneBefore(place) {
    const { cards, lesson } = this.run;
    return cards
      .slice(0, place)
      .flatMap(({ card, is_answered }) => (is_answered ? harmOf(lesson.cards[card], card) : []));
  }

  // The effects.

  fit = () => [];
  confirm = () => true;
  prepare = () => {};
  cast = ({ moment }) => ({ cast: {}, moment: moment || this.record() });
  recast = () => this.cast({});
  judge = () => (this.cluster.join() === "solution" ? [] : [{ kind: "error" }]);

  enter({ line }) {
    assert.equal(this.player.ending, "challenge");
    this.record([...this.cluster, line]);
    return {};
  }

  restore({ condition }) {
    this.record(condition.down);
    this.isDisturbed = false;
  }

  perform({ condition }) {
    const { card: place, texts, is_answered } = this.shown;
    const harm = harmOf(texts.en, place);
    assert(!is_answered, "an action is carried out twice");
    assert(
      !texts.en.choices.length || ["predict", "advance", "forward", "start"].includes(this.cause),
      "a question is spoilt",
    );
    if (harm.length && !this.isDisturbed) assert.deepEqual(this.cluster, this.doneBefore(place));
    const moment = this.record([...this.cluster, ...harm]);
    const surprises = harm.length && this.isDisturbed ? [{ kind: "error" }] : [];
    return { acted: moment, moment, surprises, condition: { ...condition, down: [...condition.down, ...harm] } };
  }

  /** As web/teaching/classroom.py. */
  present({ wanted }) {
    const lesson = lessons.find(({ name }) => name === wanted.lesson);
    if (lesson !== this.run?.lesson) this.run = lesson && { lesson, began: this.record(), cards: [], revealed: [] };
    this.shown = null;
    if (lesson) {
      const [{ cards, began }, { card }] = [this.run, wanted];
      assert(card >= 0 && card <= lesson.cards.length);
      if (wanted.acted || wanted.voting === "reopen") cards.length = card;
      if (wanted.cast || !wanted.is_answered) cards[card] = { is_answered: false, surprises: [], ...wanted };
      const results = cards.filter((one) => one.is_answered);
      const { revealed } = this.run;
      this.shown = { ...cards[card], began, results, revealed, step: 0, texts: { en: lesson.cards[card] } };
    } else if (!this.isDisturbed) assert.deepEqual(this.cluster, [], "the cluster is left broken");
    this.player.lesson = lesson;
    this.player.follow(this.shown);
  }

  adjust({ wanted }) {
    this.shown = { ...this.shown, ...wanted };
    this.run.revealed = this.shown.revealed;
    this.player.follow(this.shown);
  }

  // The learner.

  press(input, value) {
    const effect = this.player.take(input, value);
    assert(!(effect && this.effect), "two effects at once");
    if (effect) [this.effect, this.cause] = [effect, input];
  }

  work(effects = PAGES_MAX) {
    for (; effects && this.effect; effects -= 1) this.effect = this.player.resume(this[this.effect.kind](this.effect));
    assert.equal(this.player.isBusy, Boolean(this.effect));
    if (!this.effect) this.checkPicture();
  }

  reload() {
    const { lesson, notes, picture, phase, isBusy } = this.player;
    this.player = Object.assign(new LessonPlayer(), { lesson, notes: JSON.parse(JSON.stringify(notes)) });
    this.player.follow(this.shown);
    this.effect = undefined;
    if (!isBusy) assert.deepEqual([this.player.picture, this.player.phase], [picture, phase]);
  }

  /** A fault that comes while the player works may get into the picture; one that comes between two inputs must not. */
  inject() {
    this.record([...this.cluster, this.effect ? "hasty fault" : "fault"]);
    // Exempt by lessons/README.md: "the card shows what happened instead"
    this.isDisturbed ||= Boolean(this.effect);
  }

  move() {
    const [roll, lesson, input] = [this.below(100), this.pick(lessons), this.pick(INPUTS.split(" "))];
    if (roll < 2 || !this.shown) this.press("start", { lesson: lesson.name, card: this.below(lesson.cards.length) });
    else if (roll < 5) this.press(this.pick(["leave", "skip", "skip"]));
    else if (roll < 10) this.reload();
    else if (roll < 20) this.inject();
    else {
      const value = { predict: this.below(5), enter: "mistake", onward: lesson.name }[input];
      for (let count = 1 + this.below(2); count; count -= 1) this.press(input, value);
    }
    this.work(this.pick([1, 2, PAGES_MAX, PAGES_MAX]));
  }

  checkPicture() {
    const { card, picture } = this.player;
    if (!card || card.moves.length || card.script || card.tab === "learn") return;
    const drawn = (picture.moment ? this.journal[picture.moment] : this.cluster).filter((one) => one !== "hasty fault");
    assert.deepEqual(drawn, this.doneBefore(this.shown.card + 1), `the picture of card ${this.shown.card + 1}`);
  }

  finish() {
    const act = (input, value) => {
      this.press(input, value);
      this.work();
    };
    this.work();
    if (!this.shown) act("start", { lesson: lessons[0].name });
    for (let page = 0; this.player.phase !== "trying"; page += 1) {
      assert(page < PAGES_MAX, "the lesson cannot be finished");
      act(this.player.card ? "advance" : this.player.ending === "summary" ? "onward" : "back");
    }
    for (const input of ["startOver", "enter", "onward"]) act(input, "solution");
    assert(this.shown.is_solved && this.player.phase === "ending", "the model solution is refused");
    act("leave");
    assert.equal(this.shown, null);
  }
}

/** A card is disturbed while the player repeats it, as by a handover. */
function checkResumption() {
  const world = new World(0);
  world.press("start", { lesson: "failover", card: 2 });
  while (world.effect.kind !== "perform") world.work(1);
  world.isDisturbed = true;
  world.work();
  assert.equal(world.shown.card, 2, "the lesson does not continue where the learner stopped");
}

/** A teacher injects a fault by hand, and the next card, which has no task, is about it. */
function checkFaultBetweenCards() {
  const world = new World(0);
  world.press("start", { lesson: "failover", card: 1 });
  world.work();
  world.player.isAlone = false;
  world.press("advance");
  world.work();
  world.inject();
  world.press("advance");
  while (world.effect) world.effect = world.player.resume(world[world.effect.kind](world.effect));
  assert.equal(world.journal[world.player.picture.moment].at(-1), "fault", "the class does not see the fault");
}

checkResumption();
checkFaultBetweenCards();
const failures = [];
for (let seed = 1; seed <= seeds; seed += 1) {
  const world = new World(seed);
  try {
    for (let move = 0; move < MOVES; move += 1) world.move();
    world.finish();
  } catch (error) {
    failures.push(
      `seed ${seed}, ${world.shown?.lesson}: ${error.message} ${JSON.stringify([error.actual, error.expected])}`,
    );
  }
}
console.log(JSON.stringify(failures.slice(0, 5)));
