// The six hues of tokens.css, for people and for epochs.

const HUES = 6;

/** The class of a hue; consecutive numbers get different ones. @param {number} number */
export const hueClass = (number) => `hue${((number % HUES) + HUES) % HUES}`;

/** The class of a person's hue, the same on every screen. @param {string} name */
export const personClass = (name) => hueClass([...name].reduce((sum, letter) => (sum * 31 + (letter.codePointAt(0) ?? 0)) % 9973, 0));
