// Arranges the servers of the Overview in rows. Each side of a partition is one group, however the servers are numbered.

/**
 * Return rows of groups. A row has at most `columns` servers, unless a single side is wider than that.
 * @template {{ name: string, host?: string }} Server
 * @param {Server[]} servers
 * @param {{ names: string[] }[]} sides empty without a partition; neighbours on one machine then form a group
 * @param {number} columns
 * @returns {Server[][][]}
 */
export function seat(servers, sides, columns) {
  const sideOf = (/** @type {Server} */ server) => sides.find(({ names }) => names.includes(server.name));
  const keys = [...new Set(servers.map((server) => sideOf(server) ?? server))];
  const units = keys.map((key) => servers.filter((server) => (sideOf(server) ?? server) === key));
  /** @type {Server[][][]} */
  const rows = [];
  for (const unit of units) {
    const row = rows.at(-1);
    const previous = row?.at(-1);
    if (!row || row.flat().length + unit.length > columns) rows.push([unit]);
    else if (previous && !sides.length && previous[0].host === unit[0].host) previous.push(...unit);
    else row.push(unit);
  }
  return rows;
}
