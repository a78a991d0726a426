// The Election lens for a tapped system: who announced whom, as far as the traffic tells.

import { Roof } from "../base/icons.js";
import { html } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { toggleRole } from "../frame/breaking.js";
import { partLook, partOf } from "../frame/roles.js";
import { hold } from "../frame/timeline.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { rolesOf } from "../model/health.js";
import { language, timeOfDay } from "../texts/catalogue.js";
import { electionTexts } from "../texts/election.js";
import { namedCoordinators } from "./shown.js";

const STEPS_MAX = 6;
const LISTED_MAX = 30;

/** Announcements, and the starts and ends of servers. @param {import("../model/types.js").Told[]} told */
const concerning = (told) =>
  told.filter(
    ({ event }) =>
      event.event === "coordinator_named" ||
      (["role_ended", "role_started"].includes(event.event) && page.state.roles[event.name]?.kind === "server"),
  );

export const tappedSteps = () =>
  concerning(app.player.toldUntil())
    .slice(-STEPS_MAX)
    .map(({ event }, place) => ({ time: event.time, phase: place + 1 }));

/** @param {import("../model/types.js").Told[]} told @param {string[]} named */
function sentenceOf(told, named) {
  const words = electionTexts().tap;
  if (currentStep() && told.length) return `${told.at(-1)?.words[language()]}.`;
  if (named.length) return named.length > 1 ? words.several(named) : words.one(named[0]);
  const last = told.findLast(({ event }) => event.coordinator);
  return last ? words.gone(last.event.coordinator) : words.none;
}

export function TappedElection() {
  const words = electionTexts();
  const told = concerning(app.player.toldUntil());
  const named = namedCoordinators();
  const shown = rolesOf(page.state).filter(({ kind, said, name }) => kind === "server" || said || named.includes(name));
  return html`<div class="headline"><h1 aria-live="polite">${sentenceOf(told, named)}</h1><${NextButton} begin=${words.begin} /></div>
    <div class="election">
      <div class="card announcers"><ul>${shown.map(
        (role) => html`<li class=${role.life} data-server=${role.name}>
        <button class="server" aria-pressed=${page.selected === role.name} onClick=${() => toggleRole(role.name)}><b>${role.name}</b></button>
        ${role.life !== "up" && html`<p class=${partLook(role)}>${partOf(role)}</p>`}
        ${role.said && html`<p>${words.tap.named(role.said.coordinator)} <time class="soft">${timeOfDay(role.said.time)}</time></p>`}
        ${named.includes(role.name) && html`<p class="guess row">${words.tap.coordinator}<${Roof} /></p>`}</li>`,
      )}</ul>
        <p class="soft">${words.tap.limit}</p></div>
      ${
        told.length > 0 &&
        html`<section class="card why" aria-label=${words.eventsTitle}><h2>${words.eventsTitle}</h2>
        <ol>${told
          .slice(-LISTED_MAX)
          .reverse()
          .map(
            ({ event, words: said }) => html`<li><button onClick=${() => hold(event.time)}>
          <time>${timeOfDay(event.time)}</time><span>${said[language()]}</span></button></li>`,
          )}</ol></section>`
      }
    </div>`;
}
