// The condition of the cluster in one word, for the pill of the page and of the phone.

import { section } from "./catalogue.js";

const en = {
  starting: "Starting",
  unknown: "Checking",
  healthy: "Healthy",
  degraded: "Degraded",
  electing: "Electing",
  refused: "No majority",
  unsent: "No broker",
  misrouted: "Broker cut off",
  silent: "No response",
  over: "Finished",
  violated: "Rule broken",
};

/** @type {typeof en} */
const pt = {
  starting: "Iniciando",
  unknown: "Verificando",
  healthy: "Saudável",
  degraded: "Com falhas",
  electing: "Em eleição",
  refused: "Sem maioria",
  unsent: "Sem broker",
  misrouted: "Broker isolado",
  silent: "Sem resposta",
  over: "Terminou",
  violated: "Regra violada",
};

export const conditionTexts = section({ en, pt });
