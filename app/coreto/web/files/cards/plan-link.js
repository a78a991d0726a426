// The link to a lesson's plan, which opens in another tab.

import { html } from "../base/view.js";
import { language } from "../texts/catalogue.js";
import { lessonTexts } from "../texts/lessons.js";
import { listing } from "./listing.js";

/** @param {{ name: string, card?: number }} props `card` counts from 0 */
export function PlanLink({ name, card }) {
  if (!listing.plan_key) return null; // a plan has the answers, so a screen that only watches gets none
  const anchor = card === undefined ? "" : `#card-${card + 1}`;
  const lesson = `${language()}/${encodeURIComponent(name)}`;
  const address = `plan/${lesson}?key=${listing.plan_key}${anchor}`;
  return html`<a class="lesson-plan" href=${address} target="_blank">${lessonTexts().plan}</a>`;
}
