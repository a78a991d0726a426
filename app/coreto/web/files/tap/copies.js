// The Copies tab for a tapped system: which server has got which chat message.

import { html, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { partLook, partOf } from "../frame/roles.js";
import { servers } from "../model/cluster.js";
import { timeOfDay } from "../texts/catalogue.js";
import { tapTabTexts } from "../texts/tap-tabs.js";
import { duration, moment, open, shownMessage, tap } from "./shown.js";

/** @typedef {import("./store.js").Decoded} Decoded */

const LISTED_MAX = 50;
/** The copies of a younger message may still be on their way, so it is not counted yet. */
const TRAVEL_SECONDS = 1;

/** The chat messages up to the shown moment, without those that were refused. */
const posts = () => tap.store.until("posts", moment()).filter(({ reply }) => !reply?.reading.refused);

export const latestOfCopies = () => posts().at(-1);

/** The message in which a post first reached a server. @param {Decoded} post @param {string} server */
function arrival(post, server) {
  const hop = post.arrivals?.get(server);
  return hop && hop.time <= moment() ? hop : undefined;
}

/** @param {Decoded} post */
const isSettled = (post) => post.time <= app.player.at - TRAVEL_SECONDS;

/** @param {{ post: Decoded, server: string, chosen?: Decoded }} props */
function Cell({ post, server, chosen }) {
  const texts = tapTabTexts().copies;
  const hop = arrival(post, server);
  if (!hop)
    return isSettled(post) ? html`<td class="missing warn">${texts.unseen}</td>` : html`<td class="soft">…</td>`;
  const isOwn = (hop.origin ?? hop) === post && page.state.roles[hop.source]?.kind !== "server";
  return html`<td><button class=${isOwn ? "tap-own" : "tap-copy"} aria-pressed=${hop === chosen} onClick=${() => open(hop)}>
    ${isOwn ? texts.client : texts.copy(duration(hop.time - post.time))}</button></td>`;
}

export function TappedCopies() {
  const texts = tapTabTexts().copies;
  const [onlyMissing, setOnlyMissing] = useState(false);
  const columns = servers(page.state);
  const allPosts = posts();
  /** @param {Decoded} post */
  const isEverywhere = (post) => columns.length > 0 && columns.every(({ name }) => arrival(post, name));
  const settledPosts = allPosts.filter((post) => isSettled(post) || isEverywhere(post));
  const missing = settledPosts.filter((post) => !isEverywhere(post));
  const headline = missing.length ? texts.some(missing.length, settledPosts.length) : texts.all(settledPosts.length);
  const chosen = shownMessage();
  return html`<div class="headline"><h1>${settledPosts.length ? `≈ ${headline}` : texts.none}</h1>
      <label class="row"><input type="checkbox" checked=${onlyMissing} onChange=${() => setOnlyMissing(!onlyMissing)} />${texts.onlyMissing}</label></div>
    <div class="card tap-sheet tap-copies" tabindex="0" role="region" aria-label=${texts.tab}><table>
      <thead><tr><th>${texts.message}</th>${columns.map(
        (role) => html`<th data-server=${role.name}>${role.name}
          <span class="soft">${texts.of(settledPosts.filter((post) => arrival(post, role.name)).length, settledPosts.length)}</span>
          ${role.life !== "up" && html`<span class=${partLook(role)}>${partOf(role)}</span>`}</th>`,
      )}</tr></thead>
      <tbody>${(onlyMissing ? missing : allPosts)
        .slice(-LISTED_MAX)
        .reverse()
        .map(
          (post) => html`<tr key=${post.id}>
            <td><button title=${post.reading.text} aria-pressed=${post === chosen} onClick=${() => open(post)}>
              <time>${timeOfDay(post.time)}</time> <bdi>${post.reading.text}</bdi></button></td>
            ${columns.map(({ name }) => html`<${Cell} post=${post} server=${name} chosen=${chosen} />`)}</tr>`,
        )}</tbody>
    </table></div>
    <p class="soft tap-limit">${texts.limit}</p>`;
}
