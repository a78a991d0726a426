// What Coreto sends about puzzles (simulator/puzzles/board.py, web/teaching/puzzle_games.py).

/** Anything with an epoch. `withEpochNames` (model/epoch-names.js) adds how the epoch is written, and the number of its colour. */
export type InEpoch = { epoch: number; owner?: string; epochName?: string; hue?: number };
export type Note = InEpoch & { kind: string; name: string; about: string };
export type Tile = InEpoch & { index: number; text: string };
export type Content = InEpoch & { source: string; target: string; kind: string; tiles: Tile[]; text: string };
export type Travelling = { number: number; slot: number; selector: string; content: Content };
export type Harm = { kind: "twice" | "gone" | "histories" | "halted"; text: string; name: string; other: string };
export type Excerpt = { file: string; lines: string[]; marked: number };

export interface Machine extends InEpoch {
  name: string;
  role: string;
  log: Tile[];
  durable: number;
  commit: number;
  chat: string[];
}

export interface Board {
  servers: Machine[];
  messages: Travelling[];
  cuts: [string, string][];
  written: [string, "waiting" | "confirmed" | "failed"][];
  notes: Note[];
  /** Why this board is no win, if it looks like one or cannot lead to one. */
  outlook: Note | null;
  harm: Harm | null;
  moves: string[];
}

export interface Puzzle {
  name: string;
  lesson: string;
  title: string;
  rule: string;
  story: string;
  goal: string;
  why: string;
  difference: string;
  caption: string;
  hints: string[];
  coaching: string[];
  solution: string[];
  moves_max: number;
}

export interface Game {
  name: string;
  moves: string[];
  /** At the start, and after each move. */
  boards: Board[];
  /** After a win: the same moves with the rule on, up to the first difference. */
  ruled: Board[];
  code: Excerpt | null;
  /** Which of `ruled` is shown; −1 while the rule is off. */
  ruledAt: number;
  /** After a win: whether the puzzle's own sentence describes that difference. */
  isLikeSolution: boolean;
  /** After a win: the moves of a whole game with the rule on. */
  sequel: string[];
  /** Whether the learner plays on with the rule in force. */
  hasRule: boolean;
  hints: number;
  isPlayingItself: boolean;
  /** Whether the latest move was made by the solution, and not by the learner. */
  isWatched: boolean;
  error: string;
}
