// The data of the lessons. Coreto sends it from lab/cards.py and page/classroom.py.

export interface Card {
  sentence: string;
  choices: string[];
  answer: number | null;
  action: string[];
  lens: string;
  result: string;
  shown: string;
}

export interface Lesson {
  name: string;
  title: string;
  goal: string;
  cards: Card[];
  /** Questions with their answers. */
  sheet: [string, string][];
}

/** The card that is presented. The sheet follows the last card. */
export interface Presented {
  lesson: string;
  card: number;
  is_answered: boolean;
  /** What became of the card's messages; `code` is empty for one that was stored. */
  outcomes: { text: string; code: string }[];
  votes: number[];
}

/** What a phone knows of a card with a vote. `answer` is null while the vote is open. */
export interface Poll {
  round: string;
  texts: Record<string, { question: string; choices: string[] }>;
  answer: number | null;
}
