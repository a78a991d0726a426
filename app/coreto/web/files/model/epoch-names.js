// Names the epochs on the board of a puzzle. An epoch is a number and the server that ran for it. As in the Log tab,
// the number is enough unless two servers have used it.

/** @typedef {import("../puzzles/types.js").Board} Board */
/** @typedef {import("../puzzles/types.js").InEpoch} InEpoch */

const HUES_APART = 3; // two epochs with one number get opposite colours

/** The servers that have used each number, in the order in which they appear. @param {Board[]} boards */
function ownersByNumber(boards) {
  /** @type {Map<number, string[]>} */
  const owners = new Map();
  for (const { servers, messages } of boards) {
    const contents = messages.map(({ content }) => content);
    const tiles = [...servers.flatMap(({ log }) => log), ...contents.flatMap((content) => content.tiles)];
    for (const { epoch, owner } of [...tiles, ...servers, ...contents]) {
      if (owner) owners.set(epoch, [...new Set([...(owners.get(epoch) ?? []), owner])]);
    }
  }
  return owners;
}

/** The last board of a game, with a name and a colour for each epoch. @param {Board[]} boards @returns {Board} */
export function withEpochNames(boards) {
  const owners = ownersByNumber(boards);
  /** @template {InEpoch} T @param {T} item */
  const named = (item) => {
    const rivals = owners.get(item.epoch) ?? [];
    const epochName = rivals.length > 1 ? `${item.epoch}.${item.owner}` : String(item.epoch);
    return { ...item, epochName, hue: item.epoch + HUES_APART * Math.max(0, rivals.indexOf(item.owner ?? "")) };
  };
  /** @param {import("../puzzles/types.js").Note} note */
  const withEpochName = (note) => (note.owner ? { ...note, about: named(note).epochName } : note);
  const board = boards[boards.length - 1];
  return {
    ...board,
    servers: board.servers.map((server) => ({ ...named(server), log: server.log.map(named) })),
    messages: board.messages.map((message) => ({
      ...message,
      content: { ...named(message.content), tiles: message.content.tiles.map(named) },
    })),
    notes: board.notes.map(withEpochName),
  };
}
