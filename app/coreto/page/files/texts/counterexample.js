// The texts of the page that shows a failed exercise.

const en = {
  node: "Node",
  down: "down",
  disk: "on its disk",
  timers: "timers",
  step: (/** @type {number} */ number, /** @type {number} */ count) => `Step ${number} of ${count}`,
  previous: "Previous",
  next: "Next",
  help: "! marks where the bug shows. Some steps are left out, such as most heartbeats. To repeat the run:",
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
  help: "! marca onde o erro aparece. Alguns passos foram omitidos, como a maioria dos heartbeats. Para repetir a execução:",
};

export const counterexampleTexts = { en, pt };
