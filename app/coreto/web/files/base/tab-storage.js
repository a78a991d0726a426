// What one tab remembers across a reload. A browser may forbid storage; the page works without it.

/** @param {string} name @param {string} value @returns {boolean} whether it was stored */
export function keepInTab(name, value) {
  try {
    sessionStorage.setItem(name, value);
    return true;
  } catch {
    return false;
  }
}

/** @param {string} name @returns {string} the stored value, or "" */
export function keptInTab(name) {
  try {
    return sessionStorage.getItem(name) ?? "";
  } catch {
    return "";
  }
}
