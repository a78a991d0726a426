// The links between all roles as a table: rates, delays, losses and cuts.

import { html } from "../base/view.js";
import { page } from "../frame/app.js";
import { breakIt, canBreak } from "../frame/breaking.js";
import { isCramped } from "../frame/tab-size.js";
import { rolesOf } from "../model/cluster.js";
import { isBlocked } from "../model/state.js";
import { CLIENTS } from "../model/stage.js";
import { total } from "../model/traffic.js";
import { networkTexts } from "../texts/network.js";
import { shownName } from "./dots.js";

const ORDER = ["client", "broker", "server", "proxy", "reference"];

/** @param {{ source: string, target: string }} props */
function Cell({ source, target }) {
  if (source === target) return html`<td class="none"></td>`;
  const words = networkTexts();
  const { state } = page;
  const flows = Object.values(state.ways).filter((flow) => flow.source === source && flow.target === target);
  const { rate, lost, delay } = total(flows);
  if (isBlocked(state, source, target)) return html`<td class="broken" title=${words.cut}>${isCramped() ? "✕" : words.cut}</td>`;
  const losses = lost > 0 && words.lost(Math.round(lost));
  const text = losses && isCramped() ? html`<b title=${losses}>−${Math.round(lost)}</b>` : html`${rate > 0 && html`<span><b>${Math.round(rate)}</b><span class="soft">/s</span></span>`}${delay > 0 && html` <span class="soft">${delay < 0.001 ? "<1" : Math.round(delay * 1000)} ms</span>`}${losses && ` ${losses}`}`;
  const isLink = flows.length > 0 || [source, target].every((name) => state.roles[name]?.kind === "server");
  return html`<td class=${lost ? "broken" : ""}>${canBreak() && isLink
    ? html`<button title=${words.cutLink(source, target)} onClick=${() => breakIt([`/partition ${source} -> ${target}`])}>${text}<span class="unseen">${words.cutLink(source, target)}</span></button>`
    : text}</td>`;
}

export function Links() {
  const words = networkTexts();
  const roles = rolesOf(page.state).sort((one, other) => ORDER.indexOf(one.kind) - ORDER.indexOf(other.kind)).map(({ name }) => name);
  const names = page.state.roles.broker && page.state.source.hasFixedRoles ? [CLIENTS, ...roles] : roles;
  return html`<div class="card links" tabindex="0" role="group" aria-label=${words.views.links}><table>
    <thead><tr><th scope="col" class="soft">${words.from} ↓ ${words.to} →</th>${names.map((name) => html`<th scope="col">${shownName(name)}</th>`)}</tr></thead>
    <tbody>${names.map((source) => html`<tr><th scope="row">${shownName(source)}</th>${names.map((target) => html`<${Cell} source=${source} target=${target} />`)}</tr>`)}</tbody>
  </table><p class="soft">${words.linksHelp} ${canBreak() && words.cutHelp}</p></div>`;
}
