// The lanes and the plots. Coreto draws them (web/timeline/diagrams.py); a click on an arrow or a mark explains it.

import { html, useEffect, useMemo, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { addListener } from "../frame/registry.js";
import { storyAt, votingPeriod } from "../model/election.js";
import { language, timeOfDay } from "../texts/catalogue.js";
import { networkTexts } from "../texts/network.js";
import { About } from "./dots.js";

/** @typedef {{ words: string, points?: string, x: number, y: number, radius: number }} Mark a line (with `points`) or a spot */

const AROUND_SECONDS = 0.5; // of the lanes, before and after a moment
const STORY_MARGIN = 0.1;
const PLOT_SECONDS = 60;
const LIVE_SECONDS = 2; // between two pictures of a running cluster
const NEAR = 6; // an arrow ends at the edge of its dot

/** The pictures of an exported page, each with the moment from which it is shown. @type {Record<string, { time: number, en: string, pt: string }[]> | null} */
let exported = null;
addListener((line) => (exported = line.drawings ?? exported));

/** An exported page has only the pictures that could be drawn. @param {string} kind */
export const hasDrawing = (kind) => !exported || kind in exported;

/** The period of the election that the moment belongs to (live: the latest one), or null. */
function electionPeriod() {
  const { at, live, history } = app.player;
  const story = storyAt(history, at);
  const period = story?.winner ? votingPeriod(story.told.map(({ event }) => event)) : null;
  if (!period || (!live && (at < period[0] - AROUND_SECONDS || at > period[1]))) return null;
  return [period[0] - STORY_MARGIN, period[1] + STORY_MARGIN];
}

/** Says that the lanes show an election, and not the present. */
export function lanesCaption() {
  const period = !exported && electionPeriod();
  return period ? networkTexts().electionAt(timeOfDay(period[0] + STORY_MARGIN)) : "";
}

/** The period to draw: an election, or the time around the moment. @param {string} kind */
function periodOf(kind) {
  const { at, playing } = app.player;
  const moment = playing ? at - (at % LIVE_SECONDS) : at;
  if (kind === "plots") return [moment - PLOT_SECONDS, moment];
  return electionPeriod() ?? [moment - AROUND_SECONDS, moment + AROUND_SECONDS];
}

/** The SVG document for the shown moment; null while the first one is on its way. @param {string} kind */
function useDrawing(kind) {
  const [svg, setSvg] = useState(/** @type {string | null} */ (null));
  const [since, until] = periodOf(kind).map((time) => time.toFixed(2));
  const lang = language();
  useEffect(() => {
    if (exported) return undefined;
    let isWanted = true;
    // The pause keeps a playhead that is being dragged from asking for a picture of every moment.
    const timer = setTimeout(() => app.link.get(`/drawing/${kind}`, { since, until, lang }).then((text) => isWanted && setSvg(text), () => {}), svg === null ? 0 : 200);
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [kind, since, until, lang]);
  if (!exported) return svg;
  const pictures = exported[kind] ?? [];
  return (pictures.findLast(({ time }) => time <= app.player.at) ?? pictures[0])?.[lang] ?? "";
}

/** @param {string} svg */
function marksOf(svg) {
  const plain = svg.replace(/<style>[^]*?<\/style>/, ""); // the policy of this page allows no inline styles
  const root = new DOMParser().parseFromString(plain, "image/svg+xml").documentElement;
  /** @type {Mark[]} */
  const marks = [...root.querySelectorAll("g > title")].flatMap((title) => {
    const shape = title.parentElement?.querySelector("polyline") ?? title.parentElement?.querySelector("circle");
    const [x, y, radius] = ["cx", "cy", "r"].map((name) => Number(shape?.getAttribute(name)));
    return shape ? [{ words: title.textContent ?? "", points: shape.getAttribute("points") ?? undefined, x, y, radius }] : [];
  });
  return { box: root.getAttribute("viewBox"), marks };
}

/** For an arrow: the sender's event before it, and the receiver's event after it. @param {Mark} mark @param {Mark[]} marks */
function neighboursOf({ points }, marks) {
  const ends = (points ?? "0,0").split(" ").map((point) => point.split(",").map(Number));
  const [[left, top], [right, bottom]] = [ends[0], ends[ends.length - 1]];
  if (left === right) return []; // a spot, or the line that shows how long a server was the coordinator
  const onLane = (/** @type {number} */ x) => marks.filter((one) => one.radius && Math.abs(one.x - x) < NEAR).sort((one, other) => one.y - other.y);
  const [before, after] = [onLane(left).findLast((one) => one.y < top - 1), onLane(right).find((one) => one.y > bottom + NEAR)];
  return [before ? networkTexts().before(before.words) : "", after ? networkTexts().after(after.words) : ""];
}

export function Drawing() {
  const words = networkTexts();
  const svg = useDrawing(page.networkView);
  const [asked, setAsked] = useState(/** @type {{ title: string, lines: string[] } | null} */ (null));
  const picture = useMemo(() => {
    if (!svg) return null;
    const { box, marks } = marksOf(svg);
    return html`<div class="paper ${page.networkView}-paper" style=${{ "--units": box?.split(" ")[2] ?? "0" }}><img src=${`data:image/svg+xml,${encodeURIComponent(svg)}`} alt=${words.views[page.networkView]} />
      <svg viewBox=${box}>${marks.map((mark) => {
        const act = { role: "button", tabindex: "0", "aria-label": mark.words, onClick: () => setAsked({ title: mark.words, lines: neighboursOf(mark, marks) }) };
        return mark.points ? html`<polyline ...${act} points=${mark.points} />` : html`<circle ...${act} cx=${mark.x} cy=${mark.y} r=${Math.max(8, mark.radius)} />`;
      })}</svg></div>`;
  }, [svg]);
  return html`<div class="card drawing-card"><div class="drawing" tabindex="0" role="group" aria-label=${words.views[page.networkView]}>${svg === "" ? words.nothingDrawn : picture}</div>
    ${asked && html`<${About} ...${asked} close=${() => setAsked(null)} />`}</div>`;
}
