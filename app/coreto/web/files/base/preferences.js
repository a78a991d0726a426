// What the browser remembers between visits. A browser may forbid storage; then the choices last until the tab closes.

/** @type {Map<string, string>} */
const chosen = new Map();

/** @param {string} name @param {string} value */
export function remember(name, value) {
  chosen.set(name, value);
  try {
    localStorage.setItem(name, value);
  } catch {
    // Storage is forbidden or full.
  }
}

/** @param {string} name @returns {string} the remembered value, or "" */
export const recall = (name) => chosen.get(name) ?? storedNow(name);

/** The value that any tab has stored last, or "". @param {string} name */
export function storedNow(name) {
  try {
    return localStorage.getItem(name) ?? "";
  } catch {
    return "";
  }
}

export const hasTouchScreen = () => matchMedia("(pointer: coarse)").matches;

export const isDark = () => (recall("theme") ? recall("theme") === "dark" : matchMedia("(prefers-color-scheme: dark)").matches);

/** Use the chosen colours; without a choice, the style sheet follows the system. */
export function applyTheme() {
  if (recall("theme")) document.documentElement.dataset.theme = recall("theme");
}

export function toggleTheme() {
  remember("theme", isDark() ? "light" : "dark");
  applyTheme();
}
