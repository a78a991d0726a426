// The texts of the Clocks lens.

import { decimal, listOf, section } from "./catalogue.js";

/** "+5.000 s". @param {number} seconds */
export function signed(seconds, digits = 3) {
  const text = decimal(seconds, digits);
  return `${seconds > 0 && /[1-9]/.test(text) ? "+" : ""}${text}\u00a0s`;
}

const en = {
  tab: "Clocks",
  phases: ["Ask the time", "Half round trip", "Strike the liar", "Average", "Adjust"],
  begin: "do the round",
  noRound: "No round yet: a coordinator compares the clocks when it has other servers to ask.",
  stray: (/** @type {string[]} */ names) => `The ${names.length > 1 ? "clocks" : "clock"} of ${listOf(names)} ${names.length > 1 ? "are" : "is"} off. What will the next round do?`,
  quiet: "The clocks agree, so the last round had almost nothing to correct.",
  corrected: (/** @type {number} */ number, /** @type {string[]} */ liars) =>
    liars.length ? `Round ${number} left ${listOf(liars)} out of the average, and corrected ${liars.length > 1 ? "them" : "it"}.` : `Round ${number} moved every clock to the average of all.`,
  ask: (/** @type {string} */ name) => `${name}, the coordinator, asks every server for its time.`,
  trip: "A clock was read half a round trip after the question: subtract that.",
  strike: (/** @type {string[]} */ names) => `${listOf(names)} ${names.length > 1 ? "disagree" : "disagrees"} with the majority, so the average leaves ${names.length > 1 ? "them" : "it"} out.`,
  noLiar: "The clocks that answered agree, so none is struck.",
  wide: (/** @type {number} */ narrow, /** @type {number} */ wide) => `No majority is within ${decimal(narrow, 3)} s, so all within ${wide} s count.`,
  supposed: "Suppose that the liar counted too.",
  noMajority: "No majority of the clocks agrees, so none is corrected.",
  average: (/** @type {number} */ seconds) => `The average of the clocks that count is ${signed(seconds)}.`,
  adjust: "Each server gets a difference, not a time: the average minus its offset.",
  whyDifference: "A time is old when it arrives. A difference stays true.",
  dialsNow: "Each clock now, against the machine's time",
  dialsBefore: "Each clock in this round, against the machine's time",
  dialsAfter: "Each clock after its correction, against the machine's time",
  liar: "the liar",
  averageMark: "average",
  withLiarMark: "with the liar",
  round: (/** @type {number} */ number) => `round ${number}`,
  columns: { reading: "reading", trip: "half round trip", offset: "offset", counted: "counted?", correction: "correction" },
  own: "its own",
  yes: "✓ yes",
  no: "✕ no",
  /** @type {Record<string, string>} */
  leftOut: { no_answer: "no answer", no_time: "no time in its reply", round_trip: "answered too slowly" },
  offsetRule: (/** @type {string} */ name) => `offset = reading − half round trip − reading of ${name}`,
  correctionRule: "correction = average − offset",
  averageOf: (/** @type {string[]} */ names) => `Average of ${listOf(names)}`,
  averageLater: "The average comes in step 4.",
  agree: (/** @type {number} */ seconds) => `Counted: a majority within ${decimal(seconds, seconds < 1 ? 3 : 0)} s of each other.`,
  countLiar: "Count the liar too",
  wouldBe: "The average would be",
  really: "Without the liar, it really was",
  corrections: "and the corrections",
  drags: "One wrong clock would drag the good ones along.",
  outvoted: "Berkeley makes clocks agree, not right: the majority wins.",
  tryIt: "Press 3 to put one clock 5 s ahead.",
};

/** @type {typeof en} */
const pt = {
  tab: "Relógios",
  phases: ["Pedir a hora", "Meia ida e volta", "Riscar o mentiroso", "Média", "Ajustar"],
  begin: "fazer a rodada",
  noRound: "Ainda não houve rodada: o coordenador compara os relógios quando tem a quem perguntar.",
  stray: (names) => `${names.length > 1 ? "Os relógios" : "O relógio"} de ${listOf(names)} ${names.length > 1 ? "estão errados" : "está errado"}. O que a próxima rodada vai fazer?`,
  quiet: "Os relógios concordam, e a última rodada quase não teve o que corrigir.",
  corrected: (number, liars) =>
    liars.length ? `A rodada ${number} deixou ${listOf(liars)} fora da média, e ${liars.length > 1 ? "os" : "o"} corrigiu.` : `A rodada ${number} levou cada relógio à média de todos.`,
  ask: (name) => `${name}, o coordenador, pergunta a hora a cada servidor.`,
  trip: "O relógio foi lido meia ida e volta depois da pergunta: desconte isso.",
  strike: (names) => `${listOf(names)} ${names.length > 1 ? "discordam da maioria, e ficam" : "discorda da maioria, e fica"} fora da média.`,
  noLiar: "Os relógios que responderam concordam: ninguém é riscado.",
  wide: (narrow, wide) => `Não há maioria dentro de ${decimal(narrow, 3)} s: contam todos dentro de ${wide} s.`,
  supposed: "Suponha que o mentiroso também contasse.",
  noMajority: "Não há maioria de relógios que concorde, e nenhum é corrigido.",
  average: (seconds) => `A média dos relógios que contam é ${signed(seconds)}.`,
  adjust: "Cada um recebe uma diferença, não uma hora: a média menos o seu desvio.",
  whyDifference: "Uma hora chega velha. Uma diferença continua valendo.",
  dialsNow: "Cada relógio agora, comparado à hora da máquina",
  dialsBefore: "Cada relógio nesta rodada, comparado à hora da máquina",
  dialsAfter: "Cada relógio já corrigido, comparado à hora da máquina",
  liar: "mentiroso",
  averageMark: "média",
  withLiarMark: "com o mentiroso",
  round: (number) => `rodada ${number}`,
  columns: { reading: "leitura", trip: "meia ida e volta", offset: "desvio", counted: "conta?", correction: "correção" },
  own: "é o dele",
  yes: "✓ sim",
  no: "✕ não",
  leftOut: { no_answer: "não respondeu", no_time: "resposta sem a hora", round_trip: "demorou demais" },
  offsetRule: (name) => `desvio = leitura − meia ida e volta − leitura de ${name}`,
  correctionRule: "correção = média − desvio",
  averageOf: (names) => `Média de ${listOf(names)}`,
  averageLater: "A média vem no passo 4.",
  agree: (seconds) => `Conta a maioria que difere em até ${decimal(seconds, seconds < 1 ? 3 : 0)} s.`,
  countLiar: "Contar o mentiroso",
  wouldBe: "A média seria",
  really: "Sem o mentiroso, ela foi",
  corrections: "e as correções",
  drags: "Um relógio errado arrastaria os certos.",
  outvoted: "Berkeley faz os relógios concordarem, não acertarem: a maioria vence.",
  tryIt: "Aperte 3 para adiantar um relógio em 5 s.",
};

export const clockTexts = section({ en, pt });
