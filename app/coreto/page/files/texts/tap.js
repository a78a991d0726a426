// The texts of the tap's panels.

import { section } from "./catalogue.js";

const en = {
  logs: "Logs",
  logsTitle: "What each container printed",
  containers: "Containers",
  withMessages: "messages",
  search: "Search",
  time: "time",
  nothingHere: "Nothing up to this moment.",
  chooseContainers: "Choose up to four containers above.",
  message: "Decoded message",
  noMessage: "No ZeroMQ message has been seen yet.",
  forgotten: "The contents of this message are no longer kept.",
  formats: new Map([["text", "Text"], ["bytes", "Unknown format"], ["empty", "Empty"]]),
  patterns: new Map([["request", "a request"], ["reply", "a reply"], ["publication", "a publication"], ["subscription", "a subscription"], ["message", "a message"]]),
  about: (/** @type {string} */ format, /** @type {string} */ pattern, /** @type {string} */ topic) => (topic ? `${format}, ${pattern} on “${topic}”` : `${format}, ${pattern}`),
  bytes: (/** @type {number} */ count) => (count === 1 ? "1 byte" : `${count} bytes`),
  lamport: "Lamport value",
  original: "Original",
  request: "Request",
  openLog: "Open log",
  noLines: "It has printed nothing.",
  findings: (/** @type {number} */ count) => ["Nothing stands out", "1 finding"][count] ?? `${count} findings`,
  whatIsFound: "A request without a reply, two coordinators or a container that exits would appear here.",
  goTo: (/** @type {string} */ time) => `Go to ${time}`,
  save: "Save as HTML",
};

/** @type {typeof en} */
const pt = {
  logs: "Saídas",
  logsTitle: "O que cada contêiner imprimiu",
  containers: "Contêineres",
  withMessages: "mensagens",
  search: "Buscar",
  time: "hora",
  nothingHere: "Nada até este momento.",
  chooseContainers: "Escolha acima até quatro contêineres.",
  message: "Mensagem decodificada",
  noMessage: "Ainda não passou nenhuma mensagem ZeroMQ.",
  forgotten: "O conteúdo desta mensagem não está mais guardado.",
  formats: new Map([["text", "Texto"], ["bytes", "Formato desconhecido"], ["empty", "Vazia"]]),
  patterns: new Map([["request", "uma requisição"], ["reply", "uma resposta"], ["publication", "uma publicação"], ["subscription", "uma inscrição"], ["message", "uma mensagem"]]),
  about: (format, pattern, topic) => (topic ? `${format}, ${pattern} em “${topic}”` : `${format}, ${pattern}`),
  bytes: en.bytes,
  lamport: "valor de Lamport",
  original: "Original",
  request: "Requisição",
  openLog: "Ver saída",
  noLines: "Ele não imprimiu nada.",
  findings: (count) => ["Nada chama a atenção", "1 achado"][count] ?? `${count} achados`,
  whatIsFound: "Uma requisição sem resposta, dois coordenadores ou um contêiner que termina apareceriam aqui.",
  goTo: (time) => `Ir para ${time}`,
  save: "Salvar em HTML",
};

export const tapTexts = section({ en, pt });
