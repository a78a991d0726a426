// The texts of the page that shows a failed exercise.

const en = {
  node: "Node",
  down: "down",
  disk: "on disk",
  timers: "timers",
  step: (/** @type {number} */ number, /** @type {number} */ count) => `Step ${number} of ${count}`,
  cause: (/** @type {number} */ number) => `caused by step ${number}`,
  repeats: "part of the repeating cycle",
  previous: "Previous",
  next: "Next",
  help: "To reproduce this run:",
};

/** @type {typeof en} */
const pt = {
  node: "Nó",
  down: "fora do ar",
  disk: "no disco",
  timers: "timers",
  step: (number, count) => `Passo ${number} de ${count}`,
  cause: (number) => `causado pelo passo ${number}`,
  repeats: "parte da rodada que se repete",
  previous: "Anterior",
  next: "Próximo",
  help: "Para repetir a execução:",
};

export const counterexampleTexts = { en, pt };
