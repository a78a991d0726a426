// The Agreement tab: what each program believes. Python has computed the table (projects/tap/table).

import { Icon } from "../base/icons.js";
import { html } from "../base/view.js";
import { language } from "../texts/catalogue.js";
import { tapTabTexts } from "../texts/tap-tabs.js";
import { latest, open, shownMessage, tap } from "./shown.js";

/** @typedef {{ value: any, message?: string, differs?: boolean, posts?: string[] }} Cell see journal/table_events.py */
/** @typedef {{ name: string, verdict: "agree" | "differ" | "disagree" | "unseen", cells: Record<string, Cell | null> }} Row */

/** The table at the shown moment. */
const shownTable = () => latest("table_changed")?.event;

/** @param {string} name @returns {Row | undefined} */
export const tableRow = (name) => shownTable()?.table.rows.find((/** @type {Row} */ row) => row.name === name);

/** What was seen of a program, with its text; undefined if nothing was. @param {string} rowName @param {string} program */
export function tableCell(rowName, program) {
  const cells = tableRow(rowName)?.cells ?? {};
  const cell = Object.hasOwn(cells, program) ? cells[program] : null;
  return cell ? { ...cell, text: String(shownTable()?.texts?.[language()][rowName].cells[program]) } : undefined;
}

/** @param {{ cell?: Cell | null, text?: string }} props */
function TableCell({ cell, text }) {
  if (!cell) return html`<td class="soft">${text}</td>`;
  const message = tap.store.byId.get(cell.message ?? "");
  const title = Array.isArray(cell.value) ? cell.value.join(", ") : undefined;
  const content = html`${cell.differs && html`<${Icon} name="warn" />`}${text}`;
  if (!message) return html`<td class=${cell.differs ? "differs" : ""} title=${title}>${content}</td>`;
  return html`<td class=${cell.differs ? "differs" : ""}>
    <button title=${title} aria-pressed=${message === shownMessage()} onClick=${() => open(message)}>${content}</button></td>`;
}

/** @param {Row[]} rows @param {(row: Row) => string} labelOf */
function headline(rows, labelOf) {
  const texts = tapTabTexts().table;
  const labelsWith = (/** @type {string} */ verdict) => rows.filter((row) => row.verdict === verdict).map(labelOf);
  if (labelsWith("disagree").length) return texts.disagree(labelsWith("disagree"));
  if (labelsWith("differ").length) return texts.differ(labelsWith("differ"));
  return texts.agree(labelsWith("agree").length, rows.length);
}

export function TappedTable() {
  const texts = tapTabTexts().table;
  const event = shownTable();
  if (!event?.texts) return html`<div class="headline"><h1>${texts.none}</h1></div>`;
  /** @type {{ programs: string[], down: string[], rows: Row[] }} */
  const { programs, down, rows } = event.table;
  const rowTexts = event.texts[language()];
  const labelOf = (/** @type {Row} */ row) => rowTexts[row.name].label;
  /** @param {Row} row @param {string} program */
  const cellOf = (row, program) =>
    Object.hasOwn(row.cells, program)
      ? html`<${TableCell} cell=${row.cells[program]} text=${rowTexts[row.name].cells[program]} />`
      : html`<td />`;
  return html`<div class="headline"><h1>≈ ${headline(rows, labelOf)}</h1></div>
    <div class="card tap-sheet tap-table" tabindex="0" role="region" aria-label=${texts.tab}><table>
      <thead><tr><td />${programs.map(
        (name) =>
          html`<th data-program=${name}>${name}${down.includes(name) && html`<span class="bad">${texts.down}</span>`}</th>`,
      )}</tr></thead>
      <tbody>${rows.map(
        (row) => html`<tr data-row=${row.name}>
          <th scope="row"><b>${labelOf(row)}</b> <span data-verdict=${row.verdict}>${texts.verdicts[row.verdict]}</span></th>
          ${programs.map((program) => cellOf(row, program))}</tr>`,
      )}</tbody>
    </table></div>
    <p class="soft tap-limit">${texts.limit}</p>`;
}
