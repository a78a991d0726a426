// The texts of the Overview and of the Log lens.

import { section } from "./catalogue.js";

/** @typedef {{ index: number, disks: number, voters: number, user: string, owner: string, epoch: number, majority: number }} Facts */

const NUMBERS = {
  en: ["no", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"],
  pt: ["nenhum", "um", "dois", "três", "quatro", "cinco", "seis", "sete", "oito", "nove"],
};
/** @param {"en" | "pt"} lang @param {number} count */
const spelled = (lang, count) => NUMBERS[lang][count] ?? String(count);

const en = {
  empty: "No server has reported its log yet.",
  /** @type {Record<import("../model/log.js").Standing["verdict"], (facts: Facts) => string>} */
  verdicts: {
    committed: ({ index, disks, voters, majority, user }) =>
      `Entry ${index} is ${disks < majority ? "committed" : `on ${disks} of ${voters} disks and committed`}${user ? `, so ${user} has the ✓` : ""}.`,
    few: ({ index, disks, voters, user }) => `Entry ${index} is on ${disks} of ${voters} disks, so ${user ? `${user} has no ✓ yet` : "it may still be lost"}.`,
    unheard: ({ index, disks, voters, owner }) => `Entry ${index} is on ${disks} of ${voters} disks, but ${owner} does not know that yet.`,
    old: ({ index, disks, voters }) => `Entry ${index} is on ${disks} of ${voters} disks, but waits for the noop of a newer epoch.`,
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
    down: "disk of a server that is down",
    refused: (/** @type {number} */ together, /** @type {number} */ majority) => `New messages are refused: a majority is ${majority}, and the largest group is ${together}.`,
  },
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
    kill: "Kill the coordinator",
    killNow: "kill it",
    who: "Who takes over?",
    tookOver: (/** @type {string} */ name) => `${name} took over.`,
    how: "See how",
    nobody: "Nobody has written yet.",
    copying: "copying",
    copied: "copied",
    notYet: "not yet",
    onDisks: (/** @type {number} */ count, /** @type {number} */ voters) => `On ${count} of ${voters} disks.`,
    /** @type {Record<import("../model/log.js").Standing["verdict"], string>} */
    because: {
      committed: "It is committed, so it has its ✓.",
      few: "That is no majority, so it has no ✓ yet.",
      unheard: "The coordinator does not know that yet.",
      old: "It waits for the next coordinator's first entry.",
      stream: "It waits until NATS has stored it.",
      replaced: "It was lost before it had its ✓.",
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
      `A entrada ${index} está ${disks < majority ? "confirmada" : `em ${disks} de ${voters} discos, confirmada`}${user ? `: ${user} tem o ✓` : ""}.`,
    few: ({ index, disks, voters, user }) => `A entrada ${index} está em ${disks} de ${voters} discos: ${user ? `${user} ainda não tem o ✓` : "ainda pode se perder"}.`,
    unheard: ({ index, disks, voters, owner }) => `A entrada ${index} está em ${disks} de ${voters} discos, mas ${owner} ainda não sabe disso.`,
    old: ({ index, disks, voters }) => `A entrada ${index} está em ${disks} de ${voters} discos, mas espera o noop de uma época mais nova.`,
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
    down: "disco de servidor fora do ar",
    refused: (together, majority) => `Mensagens novas são recusadas: a maioria é ${majority}, e o maior grupo tem ${together}.`,
  },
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
    kill: "Mate o coordenador",
    killNow: "matar",
    who: "Quem assume?",
    tookOver: (name) => `${name} assumiu.`,
    how: "Ver como",
    nobody: "Ninguém escreveu ainda.",
    copying: "copiando",
    copied: "copiada",
    notYet: "ainda não",
    onDisks: (count, voters) => `Em ${count} de ${voters} discos.`,
    because: {
      committed: "Está confirmada, por isso tem o ✓.",
      few: "Não é maioria, por isso ainda não tem o ✓.",
      unheard: "O coordenador ainda não sabe disso.",
      old: "Espera a primeira entrada do próximo coordenador.",
      stream: "Espera o NATS guardá-la.",
      replaced: "Perdeu-se antes de ganhar o ✓.",
    },
    services: { broker: "leva as requisições", proxy: "entrega aos leitores", reference: "dá os ranks" },
  },
};

export const logTexts = section({ en, pt });
