// The texts around the board of a puzzle. Each puzzle brings its own rule, goal and hints.

import { section } from "./catalogue.js";

/** @typedef {import("../puzzles/types.js").Harm} Harm */

const en = {
  title: "Puzzles",
  help: "One rule is off, and you are the network. Can you make the chat fail?",
  kind: "puzzle",
  solved: "solved",
  loading: "The servers are starting …",
  leave: "Leave",
  ruleOff: "With one rule off:",
  ruleOn: "Rule on",
  goal: "Your goal",
  hint: "Hint",
  otherHint: "Next hint",
  solution: "Solution",
  stop: "Stop",
  undo: "Undo",
  again: "Start over",
  how: "Click a message to deliver it, or its ✕ to drop it. Time stands still until you advance it.",
  count: (/** @type {number} */ count, /** @type {number} */ most) => `moves: ${count} of ${most}`,
  client: "client",
  empty: "empty",
  missing: (/** @type {string} */ text) => `“${text}” is missing!`,
  written: { waiting: "waiting …", confirmed: "✓", failed: "no ✓" },
  /** @type {Record<string, string>} */
  moves: {
    deliver: "deliver",
    drop: "drop",
    cut: "✂ cut",
    heal: "reconnect",
    crash: "kill",
    restart: "restart",
    sync: "save to disk",
    write: "write to",
    wait: "Advance time",
  },
  won: "You broke it!",
  watched: "That is how it breaks.",
  /** @type {Record<Harm["kind"], (harm: Harm) => string>} */
  harms: {
    twice: ({ text }) => `ana wrote “${text}” once, but the chat shows it twice.`,
    gone: ({ text, name }) => `ana has a ✓ for “${text}”, but the new coordinator, ${name}, doesn't have it.`,
    histories: ({ text, name, other }) => `Two histories: ${other} shows “${text}”, and ${name} goes on without it.`,
    halted: ({ text, name, other }) =>
      `${name} won without “${text}”, which has a ✓. Told to erase it, ${other} stops.`,
  },
  compare: "Same moves, rule on",
  replaying: "The same moves again, now with the rule …",
  differs: (/** @type {number} */ move) => `The rule makes the difference at move\u00a0${move}.`,
  withRule: "With the rule:",
  withoutRule: "Without the rule:",
  nothingHappens: "none of that happens.",
  /** @type {(source: string, target: string, text: string) => string} */
  sends: (source, target, text) => `${source} → ${target}: “${text}”.`,
  playOn: "Continue with the rule",
  tryAgain: "Try to break it the same way now. Make your own moves, or watch the rest of your game.",
  watchRest: "Rest of my game",
  switchOff: "Rule off again",
  /** @type {(text: string, name: string) => string} */
  survives: (text, name) => `“${text}” has its ✓, and the coordinator ${name} shows it exactly once.`,
  unconfirmed: "ana has no ✓, so nothing was promised to her.",
  /** @type {Record<string, (name: string, text: string) => string>} */
  outlooks: {
    safe: (_name, text) =>
      `You cannot lose “${text}” any more: whoever wins an election will have it. Undo, or start over.`,
    erased: (_name, text) =>
      `“${text}” is gone, but it never had a ✓, so that's allowed. Undo, or write another message.`,
    outdated: (name, text) => `${name} lacks “${text}”, but that's harmless: its epoch is over, and it will catch up.`,
  },
  allSolved: "You have solved them all and seen why a ✓ needs each of these rules.",
  termsTitle: "Glossary",
  terms: [
    ["log", "a server's list of entries. Its chat shows the committed ones."],
    [
      "committed",
      "final: no election can erase it. A majority of the disks must have it, along with the current coordinator's noop.",
    ],
    [
      "epoch",
      "one candidate's term, with its own colour. If two use the same number, the name breaks the tie: 2.s3 is newer than 2.s2.",
    ],
    ["noop", "the empty entry that begins an epoch."],
    ["rank", "priority in elections: s3, s2, s1."],
  ],
  next: "Next puzzle",
};

/** @type {typeof en} */
const pt = {
  title: "Quebra-cabeças",
  help: "Uma regra está desligada, e você é a rede. Consegue fazer o chat falhar?",
  kind: "quebra-cabeça",
  solved: "resolvido",
  loading: "Os servidores estão iniciando …",
  leave: "Sair",
  ruleOff: "Sem uma das regras:",
  ruleOn: "Regra ligada",
  goal: "Seu objetivo",
  hint: "Dica",
  otherHint: "Outra dica",
  solution: "Solução",
  stop: "Parar",
  undo: "Desfazer",
  again: "Recomeçar",
  how: "Clique na mensagem para entregá-la, ou no ✕ para descartá-la. Você decide quando o tempo avança.",
  count: (count, most) => `jogadas: ${count} de ${most}`,
  client: "cliente",
  empty: "vazio",
  missing: (text) => `falta “${text}”!`,
  written: { waiting: "espera …", confirmed: "✓", failed: "sem ✓" },
  moves: {
    deliver: "entregar",
    drop: "descartar",
    cut: "✂ cortar",
    heal: "religar",
    crash: "derrubar",
    restart: "reiniciar",
    sync: "gravar no disco",
    write: "enviar ao",
    wait: "Avançar o tempo",
  },
  won: "Você quebrou o chat!",
  watched: "É assim que o chat quebra.",
  harms: {
    twice: ({ text }) => `A ana escreveu “${text}” uma vez, e o chat mostra duas.`,
    gone: ({ text, name }) =>
      `A ana tem o ✓ de “${text}”, mas a mensagem sumiu do chat do novo coordenador, o ${name}.`,
    histories: ({ text, name, other }) => `Dois históricos: o ${other} mostra “${text}”, e o ${name} segue sem ela.`,
    halted: ({ text, name, other }) =>
      `O ${name} foi eleito sem “${text}”, que tem ✓. Para não apagá-la, o ${other} se desliga.`,
  },
  compare: "Repetir com a regra",
  replaying: "As mesmas jogadas, agora com a regra …",
  differs: (move) => `A regra faz a diferença na jogada\u00a0${move}.`,
  withRule: "Com a regra:",
  withoutRule: "Sem a regra:",
  nothingHappens: "nada disso acontece.",
  sends: (source, target, text) => `${source} → ${target}: “${text}”.`,
  playOn: "Continuar com a regra",
  tryAgain: "Tente causar o mesmo estrago agora. Faça novas jogadas ou assista ao resto da partida.",
  watchRest: "Resto da partida",
  switchOff: "Desligar a regra",
  survives: (text, name) => `“${text}” tem o ✓, e o coordenador ${name} mostra a mensagem, uma vez só.`,
  unconfirmed: "A ana não tem nenhum ✓, então nada foi prometido a ela.",
  outlooks: {
    safe: (_name, text) =>
      `Não dá mais para perder “${text}”: quem ganhar uma eleição terá a mensagem. Desfaça ou recomece.`,
    erased: (_name, text) =>
      `“${text}” sumiu, mas nunca teve ✓, então isso é permitido. Desfaça ou envie outra mensagem.`,
    outdated: (name, text) =>
      `O ${name} não tem “${text}”, mas não há problema: a época dele passou, e ele vai se atualizar.`,
  },
  allSolved: "Você resolveu todos e viu por que um ✓ depende de cada uma dessas regras.",
  termsTitle: "Glossário",
  terms: [
    ["log", "a lista de entradas do servidor. O chat mostra as confirmadas."],
    [
      "confirmada",
      "definitiva: nenhuma eleição a apaga. A maioria dos discos precisa ter a entrada, e também o noop do coordenador atual.",
    ],
    [
      "época",
      "o mandato de um candidato, com cor própria. Se dois usam o mesmo número, o nome desempata: 2.s3 é mais nova que 2.s2.",
    ],
    ["noop", "a entrada vazia que abre uma época."],
    ["rank", "a prioridade nas eleições: s3, s2, s1."],
  ],
  next: "Próximo",
};

export const puzzleTexts = section({ en, pt });
