// The texts of the Lamport lens.

import { section } from "./catalogue.js";

const en = {
  headlines: {
    book: "By the book, a cause has a smaller number than its effect.",
    course: "In the course only a send adds 1, so a receipt can tie.",
    wire: "These are the values that the messages really carried.",
  },
  empty: {
    people: "Nobody has done anything since the count began. Write in the chat, or try the sandbox.",
    programs: "No messages between programs since the count began.",
    sandbox: "Send a message, and choose when it arrives.",
  },
  source: "Whose events",
  sources: { people: "People", programs: "Programs", sandbox: "Sandbox" },
  rule: "Rule for counting",
  rules: { book: "Book", course: "Course", wire: "As sent" },
  begin: "event by event",
  again: "Count from 0",
  diagram: "Events in lanes; choose one to see its sum",
  zones: { past: "Past", future: "Future", concurrent: "Concurrent", selected: "selected" },
  pastHelp: "could have caused it",
  concurrentHelp: "unrelated",
  does: {
    send: (/** @type {string} */ label) => `sends “${label}”`,
    receive: (/** @type {string} */ label) => `receives “${label}”`,
    local: (/** @type {string} */ label) => label,
  },
  wasOnCounter: "was on the counter.",
  cameWith: (/** @type {string} */ name) => `came with the message of ${name}.`,
  addsOne: "It adds 1 first, and the message carries the result.",
  ownEvent: { book: "An event of one's own adds 1 too.", course: "Only a send adds 1.", wire: "" },
  carried: "The message carried this value.",
  tooLow: (/** @type {number} */ before) => `Its counter was at least ${before} already, so this value is too low.`,
  noValue: "No Lamport value was found in this message.",
  atLeast: "The receiver's counter is not in the traffic: it is at least this.",
  other: {
    book: "In the course, a receipt takes the max only:",
    course: "By the book, a receipt also adds 1:",
    wire: "By the book, a receipt also adds 1:",
  },
  reverse: "The reverse is not true",
  smaller: (/** @type {string} */ name, /** @type {number} */ value, /** @type {number} */ than) => `The ${value} of ${name} is less than ${than}, but it cannot have caused this event.`,
  unrelated: (/** @type {string} */ name, /** @type {number} */ value) => `The ${value} of ${name} is concurrent with this event: numbers do not show that.`,
  inLog: (/** @type {number} */ stamp) => `In the log it has ${stamp}: servers count their messages too.`,
  sandbox: { event: "own event", sendTo: (/** @type {string} */ from, /** @type {string} */ to) => `${from} sends to ${to}`, eventOf: (/** @type {string} */ name) => `An event of ${name}`, deliver: "deliver", undo: "Undo", types: "types" },
};

/** @type {typeof en} */
const pt = {
  headlines: {
    book: "Pelo livro, a causa tem número menor que o efeito.",
    course: "Na disciplina só o envio soma 1, e receber pode empatar.",
    wire: "Estes são os valores que as mensagens levaram de verdade.",
  },
  empty: {
    people: "Ninguém fez nada desde o início da contagem. Escreva no chat, ou experimente à mão.",
    programs: "Nenhuma mensagem entre programas desde o início da contagem.",
    sandbox: "Envie uma mensagem, e escolha quando ela chega.",
  },
  source: "Eventos de quem",
  sources: { people: "Pessoas", programs: "Programas", sandbox: "À mão" },
  rule: "Regra de contagem",
  rules: { book: "Livro", course: "Disciplina", wire: "Real" },
  begin: "evento a evento",
  again: "Contar do 0",
  diagram: "Eventos em raias; escolha um para ver a conta",
  zones: { past: "Passado", future: "Futuro", concurrent: "Concorrente", selected: "escolhido" },
  pastHelp: "pode ser causa",
  concurrentHelp: "sem relação",
  does: { send: (label) => `envia “${label}”`, receive: (label) => `recebe “${label}”`, local: (label) => label },
  wasOnCounter: "estava no contador.",
  cameWith: (name) => `veio na mensagem de ${name}.`,
  addsOne: "Primeiro soma 1, e a mensagem leva o resultado.",
  ownEvent: { book: "Um evento próprio também soma 1.", course: "Só o envio soma 1.", wire: "" },
  carried: "A mensagem levou este valor.",
  tooLow: (before) => `O contador já valia pelo menos ${before}: este valor é baixo demais.`,
  noValue: "Nenhum valor de Lamport foi encontrado nesta mensagem.",
  atLeast: "O contador de quem recebe não aparece no tráfego: vale pelo menos isto.",
  other: { book: "Na disciplina, quem recebe só fica com o máximo:", course: "Pelo livro, quem recebe ainda soma 1:", wire: "Pelo livro, quem recebe ainda soma 1:" },
  reverse: "A recíproca não vale",
  smaller: (name, value, than) => `O ${value} de ${name} é menor que ${than}, mas não pode ter causado este evento.`,
  unrelated: (name, value) => `O ${value} de ${name} é concorrente com este evento: os números não mostram isso.`,
  inLog: (stamp) => `No log ela tem ${stamp}: os servidores também contam.`,
  sandbox: { event: "evento", sendTo: (from, to) => `${from} envia para ${to}`, eventOf: (name) => `Um evento de ${name}`, deliver: "entregar", undo: "Desfazer", types: "digita" },
};

export const lamportTexts = section({ en, pt });
