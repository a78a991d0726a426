// The name under which the cards of a lesson write.

const SUFFIX_MAX = 20; // the highest number that is tried after a name that a student has taken

/**
 * Log the page in as the teacher. Once others can reach the cluster, that name is protected.
 * @param {import("./talk.js").Talk} talk
 * @param {string} usual the name of a teacher who has none yet
 * @param {boolean} isShared whether phones or terminals were invited
 * @returns {Promise<string>} the error, or ""
 */
export async function logInAsTeacher(talk, usual, isShared) {
  const { teachers, protected: taken } = talk.lobby;
  if (teachers.includes(talk.user)) return "";
  if (teachers.length) return (await talk.enter(teachers[0])).error ?? "";
  const protect = isShared || taken.length > 0;
  if (talk.user && !protect) return "";
  const numbered = Array.from({ length: SUFFIX_MAX - 1 }, (_, at) => `${usual} ${at + 2}`);
  let error = "";
  for (const name of [talk.user, usual, ...numbered].filter((one) => one && !taken.includes(one))) {
    const answer = await talk.enter(name, { protect });
    error = answer.error ?? "";
    if (!answer.rule?.startsWith("name_")) break;
  }
  return error;
}
