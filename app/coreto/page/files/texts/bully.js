// The texts of the sandbox that shows Bully beside Coreto's election.

import { listOf, section } from "./catalogue.js";

const en = {
  bully: "Bully",
  majority: "By majority, as in Coreto",
  leave: "Our cluster",
  headline: (/** @type {string[]} */ bullies, /** @type {string[]} */ elected) =>
    `Bully has ${["no coordinator", "one coordinator", "two coordinators", "three coordinators"][bullies.length]}` +
    `${bullies.length ? `: ${listOf(bullies)}` : ""}. By majority, ${elected[0] ?? "nobody"} coordinates.`,
  majorityRule: "The highest rank wins too, but only with 2 of 3. This is the state after any election or handover.",
  coordinates: "coordinator",
  follows: (/** @type {string} */ name) => `follows ${name}`,
  waits: "no majority",
  down: "✕ down",
  cutOff: "✂ cut off",
  lost: "lost",
  quiet: "No message is sent.",
  moves: { kill: "kill", restart: "restart", cut: "cut off", call: "call election", heal: "Repair", undo: "Undo" },
};

/** @type {typeof en} */
const pt = {
  bully: "Bully",
  majority: "Por maioria, como no Coreto",
  leave: "Nosso cluster",
  headline: (bullies, elected) =>
    `O Bully ${["não tem coordenador", "tem um coordenador", "tem dois coordenadores", "tem três coordenadores"][bullies.length]}` +
    `${bullies.length ? `: ${listOf(bullies)}` : ""}. Por maioria, ${elected[0] ?? "ninguém"} coordena.`,
  majorityRule: "O maior rank também ganha, mas só com 2 de 3. Este é o estado depois de toda eleição ou passagem.",
  coordinates: "coordenador",
  follows: (name) => `segue ${name}`,
  waits: "sem maioria",
  down: "✕ fora do ar",
  cutOff: "✂ isolado",
  lost: "perdida",
  quiet: "Nenhuma mensagem é enviada.",
  moves: {
    kill: "matar",
    restart: "reiniciar",
    cut: "isolar",
    call: "abrir eleição",
    heal: "Consertar",
    undo: "Desfazer",
  },
};

export const bullyTexts = section({ en, pt });
