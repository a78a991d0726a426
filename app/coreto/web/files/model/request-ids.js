// Judges how a learner has used request ids in an experiment with sockets. Counts alone cannot: a retry that is saved
// twice and a new message that is dropped cancel each other.

/** @typedef {import("../sockets/types.js").Trace} Trace */
/** @typedef {{ kind: "reused" | "abandoned", request: string }} Mistake `request` is its label, such as `ha id=1`. */

/** @param {Trace} trace @returns {Mistake[]} */
function mistakesIn({ rows }) {
  /** The label of each client's latest request. @type {Map<string, string>} */
  const latestRequests = new Map();
  /** The requests with an id, by client and label. @type {Map<string, { request: string, isAnswered: boolean }>} */
  const requests = new Map();
  /** @type {Mistake[]} */
  const reused = [];
  for (const { kind, path, text, request_id: requestId } of rows) {
    if (kind === "request") {
      const key = `${path[0]} ${text}`;
      latestRequests.set(path[0], key);
      if (requests.get(key)?.isAnswered) reused.push({ kind: "reused", request: text });
      else if (requestId) requests.set(key, { request: text, isAnswered: false });
    }
    const answered = kind === "reply" && requests.get(latestRequests.get(path.at(-1) ?? "") ?? "");
    if (answered) answered.isAnswered = true;
  }
  const unanswered = [...requests.values()].filter(({ isAnswered }) => !isAnswered);
  return [...unanswered.map(({ request }) => /** @type {Mistake} */ ({ kind: "abandoned", request })), ...reused];
}

/** They count only in a challenge about ids: its solution repeats a request, and has no mistake itself. @param {Trace} attempt @param {Trace} solution */
export function requestIdMistakes(attempt, solution) {
  const isAboutIds = solution.rows.some(({ kind }) => kind === "repeated") && !mistakesIn(solution).length;
  return isAboutIds ? mistakesIn(attempt) : [];
}
