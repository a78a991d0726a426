// The texts of the Overview and of the Log lens.

import { section } from "./catalogue.js";

/** @typedef {{ index: number, disks: number, voters: number, user: string, owner: string, epoch: number, majority: number }} Facts */

const NUMBERS = {
  en: ["no", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"],
  pt: ["nenhum", "um", "dois", "três", "quatro", "cinco", "seis", "sete", "oito", "nove"],
};
/** @param {"en" | "pt"} lang @param {number} count */
const spelled = (lang, count) => NUMBERS[lang][count] ?? String(count);
/** "2 of 3 disks" @param {"en" | "pt"} lang @param {number} count @param {number} all */
const share = (lang, count, all) => `${count} ${lang === "en" ? `of ${all} disk` : `de ${all} disco`}${all === 1 ? "" : "s"}`;

const en = {
  empty: "No server has reported its log yet.",
  /** @type {Record<import("../model/log.js").Standing["verdict"], (facts: Facts) => string>} */
  verdicts: {
    committed: ({ index, disks, voters, majority, user }) =>
      `Entry ${index} is ${disks < majority ? "committed" : `on ${share("en", disks, voters)} and committed`}${user ? `, so ${user} has the\u00a0✓` : ""}.`,
    few: ({ index, disks, voters, user }) => `Entry ${index} is on ${share("en", disks, voters)}, so ${user ? `${user} has no\u00a0✓ yet` : "it may still be lost"}.`,
    unheard: ({ index, disks, voters, owner }) => `Entry ${index} is on ${share("en", disks, voters)}, but ${owner} does not know that yet.`,
    old: ({ index, disks, voters }) => `Entry ${index} is on ${share("en", disks, voters)}, but waits for the noop of a newer epoch.`,
    stream: ({ index }) => `Entry ${index} waits until NATS has stored it.`,
    replaced: ({ index }) => `Entry ${index} was never committed, and another entry has taken its place.`,
  },
  /** @type {Record<string, string>} */
  kinds: {
    noop: "first entry",
    config: "voters",
    open: "broker starts",
    login: "logs in",
    channel: "new channel",
    change_channel: "edits channel",
    publish: "message",
    message: "direct message",
    place: "has read",
    join: "joins",
    leave: "leaves",
    moderate: "moderation",
    erase: "erases",
  },
  table: "The log of each server",
  index: "index",
  onDisks: "on disks",
  committedUpTo: (/** @type {number} */ index) => `committed up to ${index}`,
  mayBeLost: "may be lost",
  notOnDisk: "not on disk",
  copiesLater: "copies the rest when it returns",
  lacks: "not here yet",
  endsAt: (/** @type {number} */ index) => `its log ends at ${index}`,
  older: "Older entries",
  newer: "Newer entries",
  follow: "follow a message",
  legend: {
    epoch: (/** @type {number} */ number, /** @type {string} */ owner) => `epoch ${number}, under ${owner}`,
    open: "not committed",
    down: "server is down",
    replaced: "will be replaced",
    skipped: "“has read” is skipped",
  },
  refused: (/** @type {number} */ together, /** @type {number} */ majority) => `New messages are refused: they need ${majority} disks, and reach ${together}.`,
  overview: {
    tab: "Overview",
    headline: (/** @type {number} */ count) => `A real chat on ${spelled("en", count)} ${count === 1 ? "server" : "servers"}, made for you to break.`,
    write: "Write a message",
    name: "Your name",
    text: "Your message",
    send: "Send",
    wrote: (/** @type {string} */ text) => `You wrote “${text}”`,
    others: "People write to the chat.",
    watch: (/** @type {number} */ majority, /** @type {number} */ voters) =>
      voters === 1 ? "Watch it reach the disk" : `Watch it reach ${spelled("en", majority)} of ${spelled("en", voters)} disks`,
    survives: (/** @type {number} */ spare) => (spare ? `Then any ${spelled("en", spare)} ${spare === 1 ? "server" : "servers"} can die, and the message survives.` : "No server can be spared: a majority needs them all."),
    follow: "follow it",
    kill: "Kill the coordinator",
    killNow: "kill it",
    who: "Who takes over?",
    tookOver: (/** @type {string} */ name) => `${name} took over.`,
    how: "See how",
    nobody: "Nobody has written yet.",
    copying: "copying",
    copied: "copied",
    notYet: "not yet",
    onDisks: (/** @type {number} */ count, /** @type {number} */ voters) => `On ${share("en", count, voters)}.`,
    /** @type {Record<import("../model/log.js").Standing["verdict"], string>} */
    because: {
      committed: "It is committed, so it has its\u00a0✓.",
      few: "That is no majority, so it has no\u00a0✓ yet.",
      unheard: "The coordinator does not know that yet.",
      old: "It waits for the next coordinator's first entry.",
      stream: "It waits until NATS has stored it.",
      replaced: "It was lost before it had its\u00a0✓.",
    },
    /** @type {Record<string, string>} */
    services: { broker: "carries requests", proxy: "delivers to readers", reference: "gives ranks" },
  },
};

/** @type {typeof en} */
const pt = {
  empty: "Nenhum servidor informou o seu log ainda.",
  verdicts: {
    committed: ({ index, disks, voters, majority, user }) =>
      `Entrada ${index} confirmada${disks < majority ? "" : `, em ${share("pt", disks, voters)}`}${user ? `: ${user} tem o\u00a0✓` : ""}.`,
    few: ({ index, disks, voters, user }) => `A entrada ${index} está em ${share("pt", disks, voters)}: ${user ? `${user} ainda não tem o\u00a0✓` : "ainda pode se perder"}.`,
    unheard: ({ index, disks, voters, owner }) => `A entrada ${index} está em ${share("pt", disks, voters)}, mas ${owner} ainda não sabe disso.`,
    old: ({ index, disks, voters }) => `A entrada ${index} está em ${share("pt", disks, voters)}, mas espera o noop de uma época mais nova.`,
    stream: ({ index }) => `A entrada ${index} espera o NATS guardá-la.`,
    replaced: ({ index }) => `A entrada ${index} nunca foi confirmada, e outra ficou no lugar dela.`,
  },
  kinds: {
    noop: "abre a época",
    config: "votantes",
    open: "broker inicia",
    login: "faz login",
    channel: "novo canal",
    change_channel: "altera canal",
    publish: "mensagem",
    message: "mensagem direta",
    place: "leu",
    join: "entra",
    leave: "sai",
    moderate: "moderação",
    erase: "apaga",
  },
  table: "O log de cada servidor",
  index: "índice",
  onDisks: "em discos",
  committedUpTo: (index) => `confirmado até ${index}`,
  mayBeLost: "pode se perder",
  notOnDisk: "fora do disco",
  copiesLater: "copia o resto quando voltar",
  lacks: "ainda não chegou",
  endsAt: (index) => `o log dele termina em ${index}`,
  older: "Entradas mais antigas",
  newer: "Entradas mais novas",
  follow: "seguir mensagem",
  legend: {
    epoch: (number, owner) => `época ${number}, de ${owner}`,
    open: "não confirmada",
    down: "servidor fora do ar",
    replaced: "será substituída",
    skipped: "“leu” fica de fora",
  },
  refused: (together, majority) => `Nada novo é aceito: são precisos ${majority} discos, e há ${together} ao alcance.`,
  overview: {
    tab: "Início",
    headline: (count) => `Um chat de verdade em ${spelled("pt", count)} ${count === 1 ? "servidor" : "servidores"}, feito para você quebrar.`,
    write: "Escreva uma mensagem",
    name: "Seu nome",
    text: "Sua mensagem",
    send: "Enviar",
    wrote: (text) => `Você escreveu “${text}”`,
    others: "As pessoas escrevem no chat.",
    watch: (majority, voters) => (voters === 1 ? "Veja-a chegar ao disco" : `Veja-a chegar a ${spelled("pt", majority)} de ${spelled("pt", voters)} discos`),
    survives: (spare) => (spare ? `Aí ${spare === 1 ? "um servidor pode" : `${spelled("pt", spare)} servidores podem`} cair, e a mensagem sobrevive.` : "Nenhum servidor pode faltar: a maioria precisa de todos."),
    follow: "seguir",
    kill: "Mate o coordenador",
    killNow: "matar",
    who: "Quem assume?",
    tookOver: (name) => `${name} assumiu.`,
    how: "Ver como",
    nobody: "Ninguém escreveu ainda.",
    copying: "copiando",
    copied: "copiada",
    notYet: "ainda não",
    onDisks: (count, voters) => `Em ${share("pt", count, voters)}.`,
    because: {
      committed: "Está confirmada, por isso tem o\u00a0✓.",
      few: "Não é maioria, por isso ainda não tem o\u00a0✓.",
      unheard: "O coordenador ainda não sabe disso.",
      old: "Espera a primeira entrada do próximo coordenador.",
      stream: "Espera o NATS guardá-la.",
      replaced: "Perdeu-se antes de ganhar o\u00a0✓.",
    },
    services: { broker: "leva as requisições", proxy: "entrega aos leitores", reference: "dá os ranks" },
  },
};

export const logTexts = section({ en, pt });
