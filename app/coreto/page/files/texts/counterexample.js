// The texts of the page that shows a failed exercise.

const en = {
  node: "Node",
  down: "down",
  disk: "on its disk",
  timers: "timers",
  step: (/** @type {number} */ number, /** @type {number} */ count) => `Step ${number} of ${count}`,
  previous: "Previous",
  next: "Next",
  help: "! marks where the bug shows. These are the steps that explain it. To repeat the run:",
};

/** @type {typeof en} */
const pt = {
  node: "Nó",
  down: "fora do ar",
  disk: "no disco",
  timers: "timers",
  step: (number, count) => `Passo ${number} de ${count}`,
  previous: "Anterior",
  next: "Próximo",
  help: "! marca onde o erro aparece. Estes são os passos que o explicam. Para repetir a execução:",
};

export const counterexampleTexts = { en, pt };
