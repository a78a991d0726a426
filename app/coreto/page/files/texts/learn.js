// The texts of the Learn tab, of a scenario that is playing, and of protocol scripts.

import { section } from "./catalogue.js";

const en = {
  tab: "Learn",
  headline: "Learn distributed systems, one step after the other.",
  more: (/** @type {number} */ count) => `${count} more`,
  scripts: { title: "Go through the protocol", help: "Nothing moves by itself: you choose which message arrives next, and can switch a rule off." },
  scenarios: { title: "Watch a scenario", help: "It runs on a cluster of its own, and everybody who has this page open sees it." },
  reading: { title: "Read", help: "Lesson plans with answers, the protocol and the manual, without internet.", all: "All pages" },
  scenario: {
    watch: "What to watch",
    questions: "Think first",
    answer: "Show the answer",
    starting: "A cluster is starting …",
    details: "How this was checked",
    again: "Play it again",
    leave: "Back to our cluster",
  },
  script: {
    chapters: "Chapters of the script",
    chapter: (/** @type {number} */ number) => `Chapter ${number}`,
    nextChapter: "next chapter",
    letRun: "let it run",
    step: "One command on (→)",
    back: "One command back (←)",
    rule: "Rule on",
    leave: "Leave",
    own: "You have left the script, so its text no longer applies. The lenses show what your moves caused; a chapter leads back.",
    differs: "Without the rule, the run has taken another course here. Compare it with the rule on.",
    happened: "The last command",
    byHand: "Your move",
    nothing: "No message is on its way.",
    deliver: "deliver",
    drop: "lose",
    sync: "write to disk",
    crash: "kill",
    restart: "restart",
    pass: "Let 1 s pass",
  },
};

/** @type {typeof en} */
const pt = {
  tab: "Aprender",
  headline: "Aprenda sistemas distribuídos, um passo depois do outro.",
  more: (count) => `mais ${count}`,
  scripts: { title: "Percorra o protocolo", help: "Nada se move sozinho: você escolhe que mensagem chega agora, e pode desligar uma regra." },
  scenarios: { title: "Assista a um cenário", help: "Ele roda em um cluster próprio, e todos que estão com esta página aberta veem." },
  reading: { title: "Leia", help: "Planos de aula com respostas, o protocolo e o manual, sem internet.", all: "Todas as páginas" },
  scenario: {
    watch: "O que observar",
    questions: "Pense antes",
    answer: "Mostrar a resposta",
    starting: "Um cluster está começando …",
    details: "Como isto foi verificado",
    again: "Ver de novo",
    leave: "Voltar ao nosso cluster",
  },
  script: {
    chapters: "Capítulos do roteiro",
    chapter: (number) => `Capítulo ${number}`,
    nextChapter: "próximo",
    letRun: "deixar rodar",
    step: "Um comando à frente (→)",
    back: "Um comando para trás (←)",
    rule: "Regra ligada",
    leave: "Sair",
    own: "Você saiu do roteiro, e o texto dele não vale mais. As lentes mostram o efeito das suas jogadas; um capítulo leva de volta.",
    differs: "Sem a regra, a execução tomou outro rumo aqui. Compare com a regra ligada.",
    happened: "O último comando",
    byHand: "Sua jogada",
    nothing: "Nenhuma mensagem está a caminho.",
    deliver: "entregar",
    drop: "perder",
    sync: "gravar no disco",
    crash: "matar",
    restart: "reiniciar",
    pass: "Deixar passar 1 s",
  },
};

export const learnTexts = section({ en, pt });
