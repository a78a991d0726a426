// The texts around the lessons, and of the invitation for phones. The lessons themselves come from their plans.

import { listOf, section } from "./catalogue.js";
import { signed } from "./clocks.js";

/** @typedef {(count: number, all: number) => string} Share */

const en = {
  title: "Lessons for a class",
  help: "Each takes 50 minutes. Students vote on their phones, then see what the cluster does.",
  start: "Start", plan: "Plan", end: "End the lesson", back: "Back", next: "Next card",
  space: "Space", doIt: "Run it", showAnswer: "Show the answer", working: "Running the experiment …",
  /** @type {Share} */ voted: (count, all) => `${count} of ${all} voted`,
  over: "That was the last card.",
  details: "Details", fewerDetails: "Less", skip: "Skip this card", again: "Try again", votes: "Class votes", terms: "In the textbook and in the code",
  misfit: "This lesson isn't suited to this cluster.", startAnyway: "Start anyway",
  notReady: "Waiting for a healthy cluster with the highest-ranked server as coordinator. That can take half a minute, or up to five minutes if that server has just failed several times.",
  /** What was seen instead of a card's claim. @type {Record<string, (names: string[], text: string) => string>} */
  surprises: {
    stored: () => "The message got its ✓.",
    waiting: () => "The message got no reply.",
    unwritten: () => "The lesson has not stored a message yet.",
    has: (names) => `The message has reached ${listOf(names)}.`,
    lacks: (names) => `The message has not reached ${listOf(names)}.`,
    disks: (names) => `When it got its ✓, the message was on ${listOf(names)}.`,
    coordinator: (names) => (names.length > 1 ? `${listOf(names)} each claim to be coordinator.` : `${names[0] ?? "No server"} is the coordinator.`),
    corrected: (names) => (names.length ? `Berkeley corrected ${listOf(names)}.` : "No clock was corrected."),
    ahead: ([name], seconds) => `Since the lesson began, ${name}'s clock has moved by ${signed(Number(seconds), 1)}.`,
    everywhere: () => "Too many voters have the message.",
    killed: (_names, count) => `Coordinators killed so far: ${count}.`,
    touched: (names) => `A fault was injected into ${listOf(names)}.`,
    stopped: (names) => `${listOf(names)} ${names.length > 1 ? "were" : "was"} killed or paused.`,
    running: (names) => `${listOf(names)} ${names.length > 1 ? "are" : "is"} still running.`,
    believers: (names) => `Servers that claim to be coordinator: ${names.length}.`,
    vector: (_names, vector) => `No event has the vector (${vector}).`,
    uncut: () => "No link between two voters is cut.",
    together: () => "The clocks have not stayed far enough apart.",
    author: (_names, user) => `No message from ${user} has arrived. Run the client as ${user}, and type a line there.`,
    unseen: () => "The servers have not reported what this card is waiting for.",
    vacant: (roles) => `No running server has the role ${listOf(roles.map((role) => `{${role}}`))} now.`,
    error: (_names, text) => text,
  },
  teacher: "prof", guest: "guest",
  saveVotes: "Save the votes", votesFile: "votes", noVotes: "Coreto no longer has these votes, or cannot be reached.",
  fromOne: (/** @type {number} */ count) => `${count} ${count === 1 ? "vote comes" : "votes come"} from one address.`,
  countOne: "Count one per address?", countsOne: "Counting one per address.",
  own: {
    title: "Your own lessons", add: "Add your own lesson", how: "How to write one", kept: "The files are kept in",
    line: "line", notes: (/** @type {number} */ count) => `${count} ${count === 1 ? "note" : "notes"} that the class does not see`,
    unreadable: (/** @type {string} */ name) => `The browser cannot read ${name}: choose the file again.`,
  },
  invitation: {
    show: "Phones", title: "Join with your phone", code: "QR code",
    help: "Scan the code, or type the address.",
    none: "No phones have connected. Many school networks isolate devices: try this computer's hotspot.",
    noNetwork: "This computer is not connected to a network, so no phone can reach it.",
    connected: (/** @type {number} */ count) => (count === 1 ? "1 phone is connected." : `${count} phones are connected.`),
  },
};

/** @type {typeof en} */
const pt = {
  title: "Aulas para uma turma",
  help: "Cada uma dura 50 minutos. A turma dá o palpite pelo celular e confere em um cluster real.",
  start: "Começar", plan: "Plano", end: "Encerrar a aula", back: "Voltar", next: "Próximo",
  space: "Espaço", doIt: "Executar", showAnswer: "Mostrar a resposta", working: "Rodando o experimento …",
  voted: (count, all) => `Votos: ${count} de ${all}`,
  over: "Esse foi o último cartão.",
  details: "Detalhes", fewerDetails: "Menos", skip: "Pular este cartão", again: "Tentar de novo", votes: "Os votos da turma", terms: "No livro e no código",
  misfit: "Esta aula não serve para este cluster.", startAnyway: "Começar mesmo assim",
  notReady: "Aguardando o cluster ficar saudável, coordenado pelo servidor de maior rank. Isso pode levar meio minuto, ou até cinco se esse servidor acabou de cair várias vezes.",
  surprises: {
    stored: () => "A mensagem ganhou o ✓.",
    waiting: () => "A mensagem ficou sem resposta.",
    unwritten: () => "A aula ainda não guardou nenhuma mensagem.",
    has: (names) => `A mensagem chegou a ${listOf(names)}.`,
    lacks: (names) => `A mensagem não chegou a ${listOf(names)}.`,
    disks: (names) => `Quando ganhou o ✓, a mensagem estava em ${listOf(names)}.`,
    coordinator: (names) => (names.length > 1 ? `${listOf(names)} acham que coordenam.` : `${names[0] ?? "Ninguém"} coordena.`),
    corrected: (names) => (names.length ? `O algoritmo de Berkeley corrigiu ${listOf(names)}.` : "Nenhum relógio foi corrigido."),
    ahead: ([name], seconds) => `Desde o começo da aula, o relógio do ${name} foi alterado em ${signed(Number(seconds), 1)}.`,
    everywhere: () => "A mensagem chegou a mais votantes que o esperado.",
    killed: (_names, count) => `Coordenadores derrubados até agora: ${count}.`,
    touched: (names) => `Alguém mexeu em ${listOf(names)}.`,
    stopped: (names) => `Alguém derrubou ou pausou ${listOf(names)}.`,
    running: (names) => `${listOf(names)} ainda ${names.length > 1 ? "estão" : "está"} no ar.`,
    believers: (names) => `Servidores que acham que coordenam: ${names.length}.`,
    vector: (_names, vector) => `Nenhum evento tem o vetor (${vector}).`,
    uncut: () => "Nenhuma ligação entre dois votantes está cortada.",
    together: () => "Os relógios não ficaram afastados o bastante.",
    author: (_names, user) => `Não chegou nenhuma mensagem de ${user}. Rode o cliente como ${user} e digite uma linha nele.`,
    unseen: () => "Os servidores não informaram o evento previsto neste cartão.",
    vacant: (roles) => `Nenhum servidor no ar tem agora o papel ${listOf(roles.map((role) => `{${role}}`))}.`,
    error: (_names, text) => text,
  },
  teacher: "prof", guest: "visitante",
  saveVotes: "Salvar os votos", votesFile: "votos", noVotes: "Esses votos não estão mais guardados, ou o Coreto não responde.",
  fromOne: (count) => `${count} ${count === 1 ? "voto vem" : "votos vêm"} de um só endereço.`,
  countOne: "Contar um voto por endereço?", countsOne: "Um voto por endereço.",
  own: {
    title: "As suas aulas", add: "Adicionar uma aula", how: "Como escrever uma", kept: "Os arquivos ficam em",
    line: "linha", notes: (count) => `${count} ${count === 1 ? "nota" : "notas"} que a turma não vê`,
    unreadable: (name) => `O navegador não consegue ler ${name}: escolha o arquivo de novo.`,
  },
  invitation: {
    show: "Celulares", title: "Entre pelo celular", code: "Código QR",
    help: "Leia o código, ou digite o endereço.",
    none: "Nenhum celular se conectou. Muitas redes de escola isolam os aparelhos: tente o ponto de acesso deste computador.",
    noNetwork: "Este computador não está em uma rede, então nenhum celular consegue acessá-lo.",
    connected: (count) => (count === 1 ? "1 celular está conectado." : `${count} celulares estão conectados.`),
  },
};

export const lessonTexts = section({ en, pt });
