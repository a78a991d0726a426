// The Copies tab for a tapped system: which server has got which chat message.

import { html, useState } from "../base/view.js";
import { page } from "../frame/app.js";
import { partLook, partOf } from "../frame/roles.js";
import { servers } from "../model/cluster.js";
import { timeOfDay } from "../texts/catalogue.js";
import { tapTabTexts } from "../texts/tap-tabs.js";
import { duration, moment, open, shownMessage, tap } from "./shown.js";
import { tableCell, tableRow } from "./table.js";

/** @typedef {import("./store.js").Decoded} Decoded */

const LISTED_MAX = 50;

/** The chat messages up to the shown moment, without those that were refused. */
const posts = () => tap.store.until("posts", moment()).filter(({ reply }) => !reply?.reading.refused);

export const latestOfCopies = () => posts().at(-1);

/** The message in which a post first reached a server. @param {Decoded} post @param {string} server */
function arrival(post, server) {
  const hop = post.arrivals?.get(server);
  return hop && hop.time <= moment() ? hop : undefined;
}

/** @param {{ post: Decoded, server: string, isMissing: boolean, chosen?: Decoded }} props */
function Cell({ post, server, isMissing, chosen }) {
  const texts = tapTabTexts().copies;
  const hop = arrival(post, server);
  if (!hop) return isMissing ? html`<td class="missing warn">${texts.unseen}</td>` : html`<td class="soft">?</td>`;
  const isOwn = (hop.origin ?? hop) === post && page.state.roles[hop.source]?.kind !== "server";
  return html`<td><button class=${isOwn ? "tap-own" : "tap-copy"} aria-pressed=${hop === chosen} onClick=${() => open(hop)}>
    ${isOwn ? texts.client : texts.copy(duration(hop.time - post.time))}</button></td>`;
}

/** @param {string[]} serverNames */
function headline(serverNames) {
  const texts = tapTabTexts().copies;
  const lacking = serverNames.filter((name) => tableCell("lacks", name)?.value);
  if (lacking.length) return texts.some(lacking);
  return tableRow("lacks")?.verdict === "agree" ? texts.all : texts.undecided;
}

export function TappedCopies() {
  const texts = tapTabTexts().copies;
  const [onlyMissing, setOnlyMissing] = useState(false);
  const columns = servers(page.state);
  const allPosts = posts();
  const missingIds = new Map(columns.map(({ name }) => [name, tableCell("lacks", name)?.posts ?? []]));
  const allMissingIds = new Set([...missingIds.values()].flat());
  const missing = allPosts.filter(({ id }) => allMissingIds.has(id));
  const chosen = shownMessage();
  return html`<div class="headline"><h1>${allPosts.length ? `≈ ${headline(columns.map(({ name }) => name))}` : texts.none}</h1>
      <label class="row"><input type="checkbox" checked=${onlyMissing} onChange=${() => setOnlyMissing(!onlyMissing)} />${texts.onlyMissing}</label></div>
    <div class="card tap-sheet tap-copies" tabindex="0" role="region" aria-label=${texts.tab}><table>
      <thead><tr><th>${texts.message}</th>${columns.map(
        (role) => html`<th data-server=${role.name}>${role.name}
          <span class="soft">${texts.missing(tableCell("lacks", role.name)?.text ?? "?")}</span>
          ${role.life !== "up" && html`<span class=${partLook(role)}>${partOf(role)}</span>`}</th>`,
      )}</tr></thead>
      <tbody>${(onlyMissing ? missing : allPosts)
        .slice(-LISTED_MAX)
        .reverse()
        .map(
          (post) => html`<tr key=${post.id}>
            <td><button title=${post.reading.text} aria-pressed=${post === chosen} onClick=${() => open(post)}>
              <time>${timeOfDay(post.time)}</time> <bdi>${post.reading.text}</bdi></button></td>
            ${columns.map(({ name }) => html`<${Cell} post=${post} server=${name} isMissing=${missingIds.get(name)?.includes(post.id)} chosen=${chosen} />`)}</tr>`,
        )}</tbody>
    </table></div>
    <p class="soft tap-limit">${texts.limit}</p>`;
}
