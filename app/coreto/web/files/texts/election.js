// The texts of the Election tab.

import { decimal, listOf, section } from "./catalogue.js";

/** @typedef {import("../model/types.js").JournalEvent} JournalEvent */
/** @typedef {{ voters: number, majority: number, promised: string[] }} Count */
/** @typedef {Record<string, (event: JournalEvent, count: Count) => string>} Sentences */

/** @param {JournalEvent} event */
const answering = ({ answered = [] }) => answered.length + 1;
/** @param {JournalEvent} event @param {Count} count */
const backers = ({ name }, { promised }) => promised.filter((other) => other !== name);

const en = {
  tab: "Election",
  phases: ["Suspicion", "Pre-vote", "Promise", "First entry", "Announcement"],
  skipped: "skipped",
  begin: "step by step",
  rank: (/** @type {number} */ rank) => `rank ${rank}`,
  promisesFor: "promises for",
  /** The reason for each phase; the first is for the cause. */
  rules: (/** @type {number} */ majority, /** @type {number} */ voters) => [
    "Failures aren't announced. Servers can only wait for heartbeats.",
    "A server suspects a failure after a lost connection or a timeout.",
    "The highest-ranked healthy server is the candidate.",
    `${majority} of ${voters} is enough: some may be down, and any two majorities share a server.`,
    "Once a majority has the noop, all earlier entries are safe too.",
    `The highest-ranked healthy server needs ${majority} of ${voters} promises.`,
  ],
  majority: "A majority is more than half:",
  /** On the arrow between two servers. */
  arrows: {
    cut: "✂ cut", silent: "no reply", heartbeat: "heartbeats", asks: "“Is a coordinator alive?”", none: "“I see no coordinator”", hears: "“The coordinator is alive”",
    request: "“Promise me”", promise: "“I promise”", refusal: "“No”", noop: "“Store my noop”", stored: "“Stored”", announce: "“I'm in charge”",
  },
  promiseWith: (/** @type {number} */ index, /** @type {number} */ epoch) => `“I promise. My log ends with entry\u00a0${index}, epoch\u00a0${epoch}”`,
  /** @type {Record<string, string>} */
  timers: { heartbeat: "times out in", election: "starts a pre-vote in", pre_vote: "stops waiting in", promises: "gives up in" },
  coordinated: (/** @type {string} */ epoch) => `coordinated epoch ${epoch}`,
  reigns: (/** @type {string} */ name, /** @type {string} */ epoch, /** @type {string[]} */ promised) =>
    `${name} coordinates epoch ${epoch}${promised.length > 1 ? `, with promises from ${listOf(promised)}` : ""}.`,
  took: (/** @type {number} */ seconds) => `Elected ${decimal(seconds, 2)}\u00a0s after the trigger.`,
  passed: (/** @type {number} */ seconds) => `${decimal(seconds, 2)}\u00a0s after the trigger.`,
  events: "Why?",
  eventsTitle: "Everything that led here",
  /** What a server has just said, by event and outcome. @type {Sentences} */
  says: {
    suspected: ({ suspect }) => `“Is ${suspect} gone?”`,
    call_started: () => "“Is a coordinator alive?”",
    runs: () => "“I will run”",
    yielded: ({ higher = [] }) => `“After you, ${higher[0]}”`,
    denied: () => "“It's still alive”",
    unreached: () => "“Too few replies”",
    candidate: ({ epoch }) => `“Promise me epoch ${epoch}”`,
    promised: ({ candidate }) => `“I promise, ${candidate}”`,
    promise_refused: ({ candidate }) => `“No, ${candidate}”`,
    establishing: () => "“Store my noop”",
    announced: () => "“I'm in charge”",
  },
  /** One short sentence for each step. @type {Sentences} */
  sentences: {
    silence: ({ name, suspect, seconds = 0 }) => `${name} suspects ${suspect}: no message from it for ${decimal(seconds, 1)}\u00a0s.`,
    link_broken: ({ name, suspect }) => `${name} suspects ${suspect}: the connection dropped.`,
    call_started: ({ name }) => `${name} asks the others whether they can still reach a coordinator.`,
    runs: (event, { voters }) => `${answering(event)} of ${voters} reply, and ${event.higher ? "a higher rank did not take over" : `${event.name} has the highest rank`}: ${event.name} is a candidate.`,
    yielded: ({ name, higher = [] }) => `${name} yields to ${listOf(higher)}: a higher rank goes first.`,
    denied: ({ name, denied = [] }) => `${name} won't run: ${listOf(denied)} can still reach a coordinator.`,
    unreached: (event, { voters, majority }) => `${event.name} reaches only ${answering(event)} of ${voters}. An election needs ${majority}.`,
    candidate: ({ name, epoch }) => `${name} asks everybody to promise epoch ${epoch}.`,
    promised: ({ name, candidate, epoch }) => `${name} promises ${candidate} to reject every epoch before ${epoch}.`,
    promise_refused: ({ name, candidate, epoch }) => `${name} rejects epoch ${epoch} from ${candidate}.`,
    establishing: (event, count) => `${event.name} has a majority: its own promise${backers(event, count).length ? ` and ${listOf(backers(event, count))}'s` : ""}.`,
    coordinator: ({ name, index }) => `${name}'s noop, entry ${index}, is committed: ${name} is now the coordinator.`,
    announced: ({ name, epoch }) => `${name} announces that it is the coordinator for epoch ${epoch}.`,
  },
};

/** @type {typeof en} */
const pt = {
  tab: "Eleição",
  phases: ["Suspeita", "Pré-votação", "Promessa", "Primeira entrada", "Anúncio"],
  skipped: "não houve",
  begin: "passo a passo",
  rank: (rank) => `rank ${rank}`,
  promisesFor: "promessas para",
  rules: (majority, voters) => [
    "Falhas não são anunciadas: só se nota a falta de heartbeats.",
    "O servidor suspeita de falha quando a conexão cai ou há timeout.",
    "O candidato é o servidor apto e ativo de maior rank.",
    `Bastam ${majority} de ${voters}: alguns podem cair, e duas maiorias sempre têm um servidor em comum.`,
    "Quando a maioria tem o noop, as entradas anteriores ficam seguras.",
    `O servidor apto de maior rank precisa de ${majority} de ${voters} promessas.`,
  ],
  majority: "Maioria é mais da metade:",
  arrows: {
    cut: "✂ corte", silent: "sem resposta", heartbeat: "heartbeats", asks: "“Há coordenador ativo?”", none: "“Não vejo coordenador”", hears: "“O coordenador está ativo”",
    request: "“Prometa”", promise: "“Prometo”", refusal: "“Não”", noop: "“Guarde meu noop”", stored: "“Guardei”", announce: "“Eu coordeno”",
  },
  promiseWith: (index, epoch) => `“Prometo. Meu log termina na entrada\u00a0${index}, da época\u00a0${epoch}”`,
  timers: { heartbeat: "suspeita em", election: "pré-votação em", pre_vote: "espera respostas por", promises: "desiste em" },
  coordinated: (epoch) => `coordenou a época ${epoch}`,
  reigns: (name, epoch, promised) => `${name} coordena a época ${epoch}${promised.length > 1 ? `, com as promessas de ${listOf(promised)}` : ""}.`,
  took: (seconds) => `Eleito ${decimal(seconds, 2)}\u00a0s após o gatilho.`,
  passed: (seconds) => `${decimal(seconds, 2)}\u00a0s após o gatilho.`,
  events: "Por quê?",
  eventsTitle: "Eventos que levaram a isto",
  says: {
    suspected: ({ suspect }) => `“${suspect} caiu?”`,
    call_started: () => "“Há coordenador ativo?”",
    runs: () => "“Vou concorrer”",
    yielded: ({ higher = [] }) => `“Você primeiro, ${higher[0]}”`,
    denied: () => "“Ele ainda está ativo”",
    unreached: () => "“Faltam respostas”",
    candidate: ({ epoch }) => `“Prometam a época ${epoch}”`,
    promised: ({ candidate }) => `“Prometo, ${candidate}”`,
    promise_refused: ({ candidate }) => `“Não, ${candidate}”`,
    establishing: () => "“Guardem meu noop”",
    announced: () => "“Eu coordeno”",
  },
  sentences: {
    silence: ({ name, suspect, seconds = 0 }) => `${name} suspeita de ${suspect}: nenhuma mensagem dele há ${decimal(seconds, 1)}\u00a0s.`,
    link_broken: ({ name, suspect }) => `${name} suspeita de ${suspect}: a conexão com ele caiu.`,
    call_started: ({ name }) => `${name} pergunta aos outros se ainda alcançam um coordenador.`,
    runs: (event, { voters }) => `${answering(event)} de ${voters} respondem, e ${event.higher ? "um rank maior não assumiu" : `${event.name} tem o maior rank`}: ${event.name} concorre.`,
    yielded: ({ name, higher = [] }) => `${name} cede a vez a ${listOf(higher)}: o rank maior tem prioridade.`,
    denied: ({ name, denied = [] }) => `${name} não concorre: o coordenador ainda responde a ${listOf(denied)}.`,
    unreached: (event, { voters, majority }) => `${event.name} alcança só ${answering(event)} de ${voters}. A eleição exige ${majority}.`,
    candidate: ({ name, epoch }) => `${name} pede a todos a promessa da época ${epoch}.`,
    promised: ({ name, candidate, epoch }) => `${name} promete a ${candidate} recusar toda época anterior à ${epoch}.`,
    promise_refused: ({ name, candidate, epoch }) => `${name} recusa a época ${epoch} de ${candidate}.`,
    establishing: (event, count) => `${event.name} tem maioria: a própria promessa${backers(event, count).length ? ` e a de ${listOf(backers(event, count))}` : ""}.`,
    coordinator: ({ name, index }) => `O noop de ${name}, a entrada ${index}, foi confirmado: agora ${name} coordena.`,
    announced: ({ name, epoch }) => `${name} anuncia a todos que coordena a época ${epoch}.`,
  },
};

export const electionTexts = section({ en, pt });
