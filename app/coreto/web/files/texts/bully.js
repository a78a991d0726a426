// The texts of the sandbox that shows Bully beside Coreto's election.

import { listOf, section } from "./catalogue.js";

const en = {
  bully: "Bully",
  majority: "Majority vote (Coreto)",
  leave: "Our cluster",
  headline: (/** @type {string[]} */ bullies, /** @type {string[]} */ elected) =>
    `Bully has ${["no coordinator", "one coordinator", "two coordinators", "three coordinators"][bullies.length]}` +
    `${bullies.length ? `: ${listOf(bullies)}` : ""}. A majority vote elects ${elected[0] ?? "nobody"}.`,
  reaches: "reaches",
  majorityRule: "The highest rank that reaches 2 of 3 servers wins.",
  coordinates: "coordinator",
  follows: (/** @type {string} */ name) => `follows ${name}`,
  waits: "no majority",
  down: "✕ down",
  cutOff: "cut off",
  begin: "message by message",
  elects: "no coordinator",
  wins: (/** @type {string} */ name) => `no OK: ${name} wins`,
  /** @type {Record<string, (step: import("../model/bully.js").Step) => string>} */
  steps: {
    ELECTION: ({ source, target }) => `${source} asks the higher-ranked ${target} whether it is alive.`,
    OK: ({ source, target }) => `${source} replies OK to ${target} and takes over the election.`,
    COORDINATOR: ({ source, target }) => `${source} announces itself, and ${target} follows it.`,
    wins: ({ source }) => `No higher rank replied to ${source}, so it wins.`,
    lost: ({ source, target, kind }) => `${source} sends ${kind} to ${target}, but it does not arrive.`,
  },
  lost: "lost",
  quiet: "No message is sent.",
  moves: { kill: "kill", restart: "restart", cut: "cut off", call: "call election", heal: "Heal", undo: "Undo" },
};

/** @type {typeof en} */
const pt = {
  bully: "Bully",
  majority: "Por maioria (Coreto)",
  leave: "Nosso cluster",
  headline: (bullies, elected) =>
    `O Bully ${["não tem coordenador", "tem um coordenador", "tem dois coordenadores", "tem três coordenadores"][bullies.length]}` +
    `${bullies.length ? `: ${listOf(bullies)}` : ""}. Por maioria, ${elected[0] ?? "ninguém"} coordena.`,
  reaches: "alcança",
  majorityRule: "Vence o de maior rank que alcança 2 dos 3 servidores.",
  coordinates: "coordenador",
  follows: (name) => `segue ${name}`,
  waits: "sem maioria",
  down: "✕ fora do ar",
  cutOff: "isolado",
  begin: "uma a uma",
  elects: "sem coordenador",
  wins: (name) => `nenhum OK: ${name} ganha`,
  steps: {
    ELECTION: ({ source, target }) => `${source} pergunta ao ${target}, de rank maior, se ele está vivo.`,
    OK: ({ source, target }) => `${source} responde OK ao ${target} e assume a eleição.`,
    COORDINATOR: ({ source, target }) => `${source} se anuncia, e ${target} passa a segui-lo.`,
    wins: ({ source }) => `Ninguém de rank maior respondeu ao ${source}, então ele ganha.`,
    lost: ({ source, target, kind }) => `${source} envia ${kind} ao ${target}, mas a mensagem não chega.`,
  },
  lost: "perdida",
  quiet: "Nenhuma mensagem é enviada.",
  moves: {
    kill: "derrubar",
    restart: "reiniciar",
    cut: "isolar",
    call: "abrir eleição",
    heal: "Consertar",
    undo: "Desfazer",
  },
};

export const bullyTexts = section({ en, pt });
