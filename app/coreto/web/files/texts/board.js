// The texts of the board: what messages say, and what a move has caused.

import { listOf, section } from "./catalogue.js";

/** @typedef {import("../puzzles/types.js").Content} Content */

/** @param {Content} content @param {string} noop the words for a noop of the message's own epoch @param {string} older */
function carried({ tiles, epochName }, noop, older) {
  const names = tiles.map((tile) => {
    if (tile.text) return `“${tile.text}”`;
    return tile.epochName === epochName ? noop : `${older} ${tile.epochName}`;
  });
  return listOf(names);
}

const en = {
  epoch: (/** @type {string} */ epoch) => `epoch ${epoch}`,
  memory: "memory",
  states: { memory: "only in memory", disk: "on disk", committed: "committed" },
  /** @type {Record<string, (content: Content) => string>} */
  says: {
    request: ({ text }) => `Post “${text}”`,
    retry: ({ text }) => `No reply. Retry: post “${text}”`,
    confirmed: ({ text }) => `✓ “${text}” is stored`,
    failed: ({ text }) => `I can't confirm “${text}”`,
    append: (content) => `Store ${carried(content, "my noop", "the noop of epoch")}`,
    ack: (content) => `I stored ${carried(content, "your noop", "the noop of epoch")}`,
    prepare: () => "Promise to follow me",
    promise: ({ tiles: [last] }) =>
      `I promise. My log ends with ${last.text ? `“${last.text}”` : "the noop"} of epoch ${last.epochName}`,
    refuse: ({ epochName }) => `No: I promised epoch ${epochName}`,
    fetch: () => "Your log is better: send it to me",
    entries: (content) => `Here is ${carried(content, "", "the noop of epoch")}`,
    forward: () => "A request from ana",
    result: () => "The reply for ana",
  },
  /** @type {Record<string, (name: string, about: string) => string>} */
  notes: {
    candidate: (name, epoch) => `${name} can't reach a coordinator and runs for epoch ${epoch}.`,
    establishing: (name) => `${name} is elected. It takes over once a majority has its noop, an empty first entry.`,
    coordinator: (name) => `${name} is now the coordinator.`,
    follower: (name) => `${name} has no majority and steps down.`,
    promised: (name, epoch) => `${name} promises epoch ${epoch}.`,
    loyal: (name) => `${name} won't promise: it has just heard from a coordinator.`,
    on_disk: (name, text) => `${name} has “${text}” on disk.`,
    in_memory: (name, text) => `${name} has “${text}” only in memory.`,
    committed: (name, text) => `${name} counts a majority and commits “${text}”.`,
    replaced: (name, text) => `${name} erases “${text}” to match the winner's log.`,
    forgotten: (name, text) => `${name} loses “${text}”: it was only in memory.`,
    mismatch: (name, other) => `${name} lacks earlier entries, so ${other} resends from further back.`,
    confirmed: (name, text) => `${name} sees the ✓ for “${text}”.`,
    failed: (name, text) => `${name} gets no ✓ for “${text}”.`,
    halted: (name, why) =>
      why === "committed_truncated"
        ? `${name} stops rather than erase a committed entry.`
        : `${name} stops: another server reports that ${name} has lost entries.`,
    held: () => "Nothing new happens: messages are waiting for you.",
    calm: () => "Only heartbeats are sent. Nothing else happens.",
    no_majority: () => "Nobody can be elected: a majority of the servers must be up and connected.",
  },
  /** @type {Record<string, (one: string, other: string) => string>} */
  moved: {
    deliver: (one, other) => `Delivered: ${one} → ${other}.`,
    drop: (one, other) => `Lost: ${one} → ${other}.`,
    cut: (one, other) => `The link between ${one} and ${other} is cut.`,
    heal: (one, other) => `${one} and ${other} are reconnected.`,
    crash: (name) => `${name} is down. Only its disk is left.`,
    restart: (name) => `${name} restarts from disk.`,
    sync: () => "Saved.",
    write: (name) => `ana writes to ${name}.`,
    wait: () => "Time passes.",
  },
};

/** @type {typeof en} */
const pt = {
  epoch: (epoch) => `época ${epoch}`,
  memory: "memória",
  states: { memory: "só na memória", disk: "no disco", committed: "confirmada" },
  says: {
    request: ({ text }) => `Publique “${text}”`,
    retry: ({ text }) => `Sem resposta. Repito: publique “${text}”`,
    confirmed: ({ text }) => `✓ “${text}” guardada`,
    failed: ({ text }) => `Não posso confirmar “${text}”`,
    append: (content) => `Guarde ${carried(content, "meu noop", "o noop da época")}`,
    ack: (content) => `Guardei ${carried(content, "seu noop", "o noop da época")}`,
    prepare: () => "Prometa me seguir",
    promise: ({ tiles: [last] }) =>
      `Prometo. Meu log termina ${last.text ? `em “${last.text}”` : "no noop"} da época ${last.epochName}`,
    refuse: ({ epochName }) => `Não: prometi a época ${epochName}`,
    fetch: () => "Seu log é melhor: mande para mim",
    entries: (content) => `Estou enviando ${carried(content, "", "o noop da época")}`,
    forward: () => "Uma requisição da ana",
    result: () => "A resposta para a ana",
  },
  notes: {
    candidate: (name, epoch) => `O ${name} está sem coordenador e se candidata à época ${epoch}.`,
    establishing: (name) => `O ${name} foi eleito. Ele assume quando a maioria tiver o seu noop, uma entrada vazia.`,
    coordinator: (name) => `Agora o ${name} é o coordenador.`,
    follower: (name) => `O ${name} não tem maioria e desiste.`,
    promised: (name, epoch) => `O ${name} promete a época ${epoch}.`,
    loyal: (name) => `O ${name} não promete nada: ainda tem um coordenador ativo.`,
    on_disk: (name, text) => `O ${name} tem “${text}” no disco.`,
    in_memory: (name, text) => `O ${name} tem “${text}” só na memória.`,
    committed: (name, text) => `O ${name} obtém maioria e confirma “${text}”.`,
    replaced: (name, text) => `O ${name} apaga “${text}” para igualar o log ao do vencedor.`,
    forgotten: (name, text) => `O ${name} perde “${text}”, que estava só na memória.`,
    mismatch: (name, other) => `O ${name} não tem as entradas anteriores, então o ${other} as envia também.`,
    confirmed: (name, text) => `A ${name} vê o ✓ de “${text}”.`,
    failed: (name, text) => `A ${name} fica sem o ✓ de “${text}”.`,
    halted: (name, why) =>
      why === "committed_truncated"
        ? `O ${name} se desliga para não apagar uma entrada confirmada.`
        : `O ${name} se desliga: outro servidor avisou que ele perdeu entradas.`,
    held: () => "Nada muda: há mensagens para você entregar.",
    calm: () => "Os servidores só trocam heartbeats. Nada mais acontece.",
    no_majority: () => "Ninguém pode ser eleito: a maioria dos servidores precisa estar no ar e conectada.",
  },
  moved: {
    deliver: (one, other) => `Entregue: ${one} → ${other}.`,
    drop: (one, other) => `Perdida: ${one} → ${other}.`,
    cut: (one, other) => `A ligação entre o ${one} e o ${other} foi cortada.`,
    heal: (one, other) => `O ${one} e o ${other} estão conectados de novo.`,
    crash: (name) => `O ${name} caiu. Só resta o disco.`,
    restart: (name) => `O ${name} reinicia a partir do disco.`,
    sync: () => "Gravado.",
    write: (name) => `A ana escreve para o ${name}.`,
    wait: () => "O tempo avança.",
  },
};

export const boardTexts = section({ en, pt });
