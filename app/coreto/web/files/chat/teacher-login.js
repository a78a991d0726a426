// The name under which the cards of a lesson write.

const SUFFIX_MAX = 20; // the highest number that is tried after a name that a student has taken

/**
 * Log the page in as the teacher. Once others can reach the cluster, that name is protected.
 * @param {import("./talk.js").Talk} talk
 * @param {string} defaultName the name of a teacher who has none yet
 * @param {boolean} isShared whether phones or terminals were invited
 * @returns {Promise<string>} the error, or ""
 */
export async function logInAsTeacher(talk, defaultName, isShared) {
  const { teachers, protected: protectedNames } = talk.lobby;
  if (teachers.includes(talk.user)) return "";
  if (teachers.length) return (await talk.enter(teachers[0])).error ?? "";
  const protect = isShared || protectedNames.length > 0;
  if (talk.user && !protect) return "";
  const numberedNames = Array.from({ length: SUFFIX_MAX - 1 }, (_, index) => `${defaultName} ${index + 2}`);
  let error = "";
  for (const name of [talk.user, defaultName, ...numberedNames].filter(
    (candidate) => candidate && !protectedNames.includes(candidate),
  )) {
    const answer = await talk.enter(name, { protect });
    error = answer.error ?? "";
    if (!answer.rule?.startsWith("name_")) break;
  }
  return error;
}
