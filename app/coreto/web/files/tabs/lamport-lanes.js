// The diagram of the Lamport tab: a lane for each person, and the past and the future of the selected event.

import { hueClass } from "../base/colours.js";
import { widthOf } from "../base/measure.js";
import { html, useLayoutEffect, useSize, useState } from "../base/view.js";
import { labelledBelow, placesOf, relationOf } from "../model/lamport.js";
import { lamportTexts } from "../texts/lamport.js";

/** @typedef {import("../model/lamport.js").Counted} Counted */
/** @typedef {import("../model/lamport.js").Rule} Rule */
/** @typedef {{ x: (event: Counted) => number, y: (who: string) => number, below: Set<Counted>, hasRoom: (event: Counted) => boolean, radius: (event: Counted) => number, width: number, height: number }} Plan */

// All lengths are in rem.
const RADIUS = 1.15;
export const LANE_MIN = 4.9;
const MARGIN = 4.9;
const LABEL_MAX = 15; // letters

/** @param {string[]} lanes @param {string} who */
export const laneClass = (lanes, who) => hueClass([4, 2, 1, 3, 5, 0][lanes.indexOf(who) % 6]);

/** @param {Counted} event @param {Rule} rule */
export const receiptSum = ({ before, came }, rule) => `max(${before}, ${came})${rule === "book" ? " + 1" : ""}`;

/** The sum of a receipt, or the beginning of what was sent. @param {Counted} event @param {Rule} rule */
function noteOf(event, rule) {
  if (event.type === "receive") return rule === "wire" || rule === "vector" ? "" : receiptSum(event, rule).replaceAll(" ", "");
  const letters = [...event.label];
  return letters.length > LABEL_MAX ? `${letters.slice(0, LABEL_MAX - 1).join("")}…` : event.label;
}

/** @param {Counted} event @param {Rule} rule */
const numberOf = ({ value, vector, shown }, rule) => shown ?? (rule === "vector" ? vector.join(",") : rule === "wire" && !value ? "?" : String(value));

/**
 * The outline of the past or the future: in each lane, it ends between an event that belongs to it and one that does not.
 * @param {{ events: Counted[], lanes: string[], selected: Counted, plan: Plan, zone: "past" | "future" }} props
 */
function Zone({ events, lanes, selected, plan, zone }) {
  const edge = zone === "past" ? 0 : plan.width;
  const points = lanes.map((who) => {
    if (who === selected.who) return [plan.x(selected), plan.y(who)];
    const places = events.filter((event) => event.who === who && relationOf(event, selected) === zone).map(plan.x);
    const x = !places.length ? edge : zone === "past" ? Math.max(...places) + 1.7 : Math.min(...places) - 1.7;
    return [x, plan.y(who)];
  });
  const outline = [[edge, 0], [points[0][0], 0], ...points, [points[points.length - 1][0], plan.height], [edge, plan.height]];
  return html`<polygon class="zone ${zone}" points=${outline.join(" ")} />`;
}

/** @param {{ event: Counted, sent: Counted, plan: Plan, look: string }} props */
function Arrow({ event, sent, plan, look }) {
  const [x, y] = [plan.x(sent), plan.y(sent.who)];
  const [across, down] = [plan.x(event) - x, plan.y(event.who) - y];
  const end = Math.hypot(across, down) - plan.radius(event) - 0.1;
  return html`<g class="arrow ${look} ${event.isAssumed ? "assumed" : ""}" transform="translate(${x} ${y}) rotate(${(Math.atan2(down, across) * 180) / Math.PI})">
    <path class="shaft" d="M0 0H${end - 0.5}" /><path d="M${end} 0l-0.7-0.33v0.66z" /></g>`;
}

/** @param {{ event: Counted, plan: Plan, look: string, relation: ReturnType<typeof relationOf>, rule: Rule, select: (id: string) => void }} props */
function Spot({ event, plan, look, relation, rule, select }) {
  const words = lamportTexts();
  return html`<g class="event ${look} ${relation} ${event.type} ${event.isAssumed ? "assumed" : ""}" transform="translate(${plan.x(event)} ${plan.y(event.who)})" role="button" tabindex="0"
    data-who=${event.who} data-message=${event.message} aria-pressed=${relation === "selected"} onClick=${() => select(event.id)}
    aria-description="${event.who} ${words.does[event.type](event.label)}, ${words.zones[relation]}">
    <rect x=${-plan.radius(event)} y=${-RADIUS} width=${2 * plan.radius(event)} height=${2 * RADIUS} rx=${RADIUS} /><text class="value" y="0.4">${numberOf(event, rule)}</text>
    <text class="note" visibility=${plan.hasRoom(event) ? undefined : "hidden"} y=${plan.below.has(event) ? RADIUS + 1.15 : -RADIUS - 0.45}>${noteOf(event, rule)}</text>
  </g>`;
}

/** @param {{ events: Counted[], lanes: string[], selected?: Counted, rule: Rule, select: (id: string) => void }} props */
export function Lanes({ events, lanes, selected, rule, select }) {
  const { ref, width: room, height: tall, rem } = useSize();
  const radius = (/** @type {Counted} */ event) => Math.max(RADIUS, 0.33 * numberOf(event, rule).length + 0.35);
  const longest = Math.max(RADIUS, ...events.map(radius));
  const below = labelledBelow(events, lanes);
  const [scrolled, setScrolled] = useState(0);
  const widths = new Map(events.map((event) => [event, widthOf(noteOf(event, rule), 650)]));
  const places = placesOf(events, below, { near: 2 * longest + 1.1, travel: 2.6, widthOf: (event) => (widths.get(event) ?? 0) + 0.3 });
  const length = Math.max(0, ...places.values());
  const stretch = Math.max(1, Math.min(1.8, (room / rem - 2 * MARGIN) / (length || 1)));
  const lane = Math.max(LANE_MIN, (tall / rem - 1) / Math.max(1, lanes.length));
  const [width, height] = [Math.max(room / rem, length * stretch + 2 * MARGIN), lane * lanes.length];
  const x = (/** @type {Counted} */ event) => MARGIN + (places.get(event) ?? 0) * stretch;
  /** Half a sum would be misread, so a label that is scrolled partly out of sight is hidden. @param {Counted} event */
  const hasRoom = (event) => Math.abs(x(event) - (scrolled + room / 2) / rem) + (widths.get(event) ?? 0) / 2 <= room / 2 / rem;
  /** A lane begins with its counter at the left edge of what is in sight. @param {string} who */
  const counterAtEdge = (who) => {
    const own = events.filter((event) => event.who === who);
    return own.find((event) => x(event) >= scrolled / rem)?.before ?? own.at(-1)?.value ?? 0;
  };
  /** @type {Plan} */
  const plan = { x, y: (who) => lane * (lanes.indexOf(who) + 0.5), below, hasRoom, radius, width, height };
  const middle = selected ? plan.x(selected) * rem : 0;
  useLayoutEffect(() => {
    const sheet = ref.current;
    if (sheet && (middle < sheet.scrollLeft + MARGIN * rem || middle > sheet.scrollLeft + room - MARGIN * rem)) sheet.scrollLeft = middle - Math.min(0.7 * room, room - MARGIN * rem);
    setScrolled(sheet?.scrollLeft ?? 0);
  }, [middle, room]);
  return html`<div class="lanes" style=${{ "--lanes": String(lanes.length) }}>
    <ul class="lane-names">${lanes.map((who) => html`<li class="tinted ${laneClass(lanes, who)}"><b>${who}</b>${rule !== "wire" && rule !== "vector" && html`<span class="soft">${counterAtEdge(who)}</span>`}</li>`)}</ul>
    <div class="sheet" ref=${ref} tabindex="0" role="group" aria-label=${lamportTexts().diagram} onScroll=${() => setScrolled(ref.current?.scrollLeft ?? 0)}>
      ${room > 0 && lanes.length > 0 && html`<svg width=${Math.floor(width * rem)} height=${height * rem} viewBox="0 0 ${width} ${height}" class=${selected ? "hatched" : ""}>
        ${selected && ["past", "future"].map((zone) => html`<${Zone} events=${events} lanes=${lanes} selected=${selected} plan=${plan} zone=${zone} />`)}
        ${lanes.map((who) => html`<path class="lane" d="M0 ${plan.y(who)}H${width}" />`)}
        ${events.map((event) => event.sent && html`<${Arrow} event=${event} sent=${event.sent} plan=${plan} look="${laneClass(lanes, event.sent.who)} ${event === selected ? "selected" : ""}" />`)}
        ${selected && events.map((event) => html`<${Spot} key=${event.id} event=${event} plan=${plan} look=${laneClass(lanes, event.who)} relation=${relationOf(event, selected)} rule=${rule} select=${select} />`)}
      </svg>`}
    </div>
  </div>`;
}
