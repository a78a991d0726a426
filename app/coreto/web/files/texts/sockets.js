// The texts of the Sockets tab.

import { section } from "./catalogue.js";

const en = {
  title: "Real sockets in slow motion, separate from the chat. Read top to bottom.",
  events: "What happened, in order",
  reference: "reference",
  /** @type {Record<string, (text: string, who: string) => string>} */
  rows: {
    blocked: (text) => `✕ sending ${text} fails: a reply must come first`,
    unasked: () => "✕ replying fails: a request must come first",
    queued: (text) => `${text} waits: the server still owes a reply`,
    lost: (text) => `${text} is lost`,
    reopened: (_text, who) => `${who} opens a new socket`,
    repeated: (id) => `id=${id} already seen: not saved again`,
    subscription: (topic) => `subscribe ${topic}`,
    joining: (topic) => `calls subscribe("${topic}")`,
    joined: () => "subscription arrives",
    left: (_text, who) => `${who} disconnects`,
    dropped: (text) => `✕ “${text}” is dropped: no subscriber`,
    heartbeat: () => "heartbeat",
    beating: () => "more heartbeats",
    killed: (_text, who) => `✕ ${who} dies`,
    waited: (seconds) => `${seconds} s later`,
  },
  /** @type {Record<string, string>} */
  holdings: { saved: "saved:", listed: "knows:", got: "received:" },
  nothing: "nothing",
  /** Each gets the words after the verb. @type {Record<string, (words: string[]) => string>} */
  moves: {
    request: ([, , ...text]) => `send ${text.join(" ")}`,
    reply: () => "reply",
    lose: () => "drop the reply",
    reopen: () => "new socket",
    subscribe: ([, topic]) => `subscribe ${topic}`,
    join: ([, topic]) => `subscribe ${topic}, slowly`,
    leave: () => "disconnect",
    publish: ([, topic, ...text]) => `publish ${topic}: ${text.join(" ")}`,
    heartbeat: () => "heartbeat",
    kill: () => "kill",
    wait: ([seconds]) => `wait ${seconds} s`,
    list: () => "ask for the list",
  },
  undo: "Undo",
  /** @type {Record<string, (name: string) => string>} */
  counts: {
    sent: (name) => `Messages that ${name} sent`,
    got: (name) => `Messages that ${name} received`,
    saved: (name) => `Messages that ${name} saved`,
    blocked: (name) => `Sends that failed at ${name}`,
    lost: (name) => `Lost messages from ${name}`,
    readable: (name) => `Texts that reached ${name} unchanged`,
    topics: (name) => `Topics that ${name} used`,
    listed: (name) => `Servers on ${name}'s list`,
  },
  /** @type {(what: string, count: number, wanted: string) => string} */
  instead: (what, count, wanted) => `${what}: ${count}, instead of ${wanted}.`,
  /** @type {Record<string, (request: string) => string>} */
  idMistakes: {
    abandoned: (request) => `“${request}” never got its OK: a retry needs the same id.`,
    reused: (request) => `“${request}” was sent again after its OK, and was dropped: a new message needs a new id.`,
  },
  heads: { text: "text", map: "map", number: "number" },
  legend: "Bytes in hexadecimal. Blue marks type and size: “map 2” is 2 fields, “text 7” is 7 bytes.",
  own: "Type your own message to see its bytes",
  send: "Send",
};

/** @type {typeof en} */
const pt = {
  title: "Sockets de verdade em câmera lenta, fora do chat. Leia de cima para baixo.",
  events: "O que aconteceu, em ordem",
  reference: "referência",
  rows: {
    blocked: (text) => `✕ erro ao enviar ${text}: falta a resposta`,
    unasked: () => "✕ erro ao responder: não há requisição",
    queued: (text) => `${text} espera: o servidor ainda não respondeu`,
    lost: (text) => `o ${text} se perde`,
    reopened: (_text, who) => `${who} abre outro socket`,
    repeated: (id) => `id=${id} já é conhecido: não grava de novo`,
    subscription: (topic) => `assina ${topic}`,
    joining: (topic) => `chama subscribe("${topic}")`,
    joined: () => "a assinatura chega",
    left: (_text, who) => `${who} se desconecta`,
    dropped: (text) => `✕ “${text}” é descartada: sem assinante`,
    heartbeat: () => "heartbeat",
    beating: () => "mais heartbeats",
    killed: (_text, who) => `✕ ${who} cai`,
    waited: (seconds) => `passam ${seconds} s`,
  },
  holdings: { saved: "gravou:", listed: "conhece:", got: "recebeu:" },
  nothing: "nada",
  moves: {
    request: ([, , ...text]) => `enviar ${text.join(" ")}`,
    reply: () => "responder",
    lose: () => "responder e perder a resposta",
    reopen: () => "outro socket",
    subscribe: ([, topic]) => `assinar ${topic}`,
    join: ([, topic]) => `assinar ${topic}, devagar`,
    leave: () => "desconectar",
    publish: ([, topic, ...text]) => `publicar ${topic}: ${text.join(" ")}`,
    heartbeat: () => "heartbeat",
    kill: () => "derrubar",
    wait: ([seconds]) => `esperar ${seconds} s`,
    list: () => "pedir a lista",
  },
  undo: "Desfazer",
  counts: {
    sent: (name) => `Mensagens que ${name} enviou`,
    got: (name) => `Mensagens que ${name} recebeu`,
    saved: (name) => `Mensagens que ${name} gravou`,
    blocked: (name) => `Envios de ${name} que deram erro`,
    lost: (name) => `Mensagens de ${name} que se perderam`,
    readable: (name) => `Textos que chegaram a ${name} sem alteração`,
    topics: (name) => `Tópicos que ${name} usou`,
    listed: (name) => `Servidores na lista de ${name}`,
  },
  instead: (what, count, wanted) => `${what}: ${count}, em vez de ${wanted}.`,
  idMistakes: {
    abandoned: (request) => `“${request}” ficou sem OK: o reenvio precisa do mesmo id.`,
    reused: (request) =>
      `“${request}” foi enviada de novo depois do OK, e foi descartada: mensagem nova precisa de id novo.`,
  },
  heads: { text: "texto", map: "mapa", number: "número" },
  legend: "Bytes em hexadecimal. Em azul, tipo e tamanho: “mapa 2” são 2 campos, “texto 7” são 7 bytes.",
  own: "Digite a sua mensagem e veja os bytes dela",
  send: "Enviar",
};

export const socketTexts = section({ en, pt });
