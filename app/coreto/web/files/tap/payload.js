// Turns the JSON of a decoded message into rows of a table.

const ROWS_MAX = 60;
const DEPTH_MAX = 3;
/** JavaScript would round a longer number, such as a time in nanoseconds. */
const STRING_OR_LONG_NUMBER = /"(?:[^"\\]|\\.)*"|(?<![\d.eE+-])-?\d{16,}(?![\d.eE])/g;
const MARK = "\u{10fffd}";

/** @param {unknown} value */
const written = (value) => JSON.stringify(value).replaceAll(new RegExp(`"${MARK}(-?\\d+)"`, "g"), "$1");

/** @param {unknown} value @param {string[]} path @returns {[string, string][]} */
function flattened(value, path) {
  const isMap = value !== null && typeof value === "object" && !Array.isArray(value) && Object.keys(value).length > 0;
  if (!isMap || path.length === DEPTH_MAX) return [[path.join("."), written(value)]];
  return Object.entries(value).flatMap(([key, inner]) => flattened(inner, [...path, key]));
}

/** Each field with its value; nested keys are joined by dots. A message that is no map is one row without a key. @param {string} payload */
export function fieldsOf(payload) {
  try {
    const exact = payload.replace(STRING_OR_LONG_NUMBER, (found) => (found.startsWith('"') ? found : `"${MARK}${found}"`));
    return flattened(JSON.parse(exact), []).slice(0, ROWS_MAX);
  } catch {
    return /** @type {[string, string][]} */ ([["", payload]]); // a journal may come from another program
  }
}
