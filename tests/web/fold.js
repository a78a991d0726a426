// What the page computes from frames.

import { page } from "../../app/coreto/web/files/frame/app.js";
import { summarySentence, verdictDetails } from "../../app/coreto/web/files/frame/status.js";
import { storyAt } from "../../app/coreto/web/files/model/election.js";
import { faultsInForce, servers } from "../../app/coreto/web/files/model/cluster.js";
import { health, quorum } from "../../app/coreto/web/files/model/health.js";
import { History } from "../../app/coreto/web/files/model/history.js";
import { standingAt } from "../../app/coreto/web/files/model/log.js";
import { LANGUAGES, setLanguage } from "../../app/coreto/web/files/texts/catalogue.js";

export default function shownAfter(frames) {
  const history = new History();
  frames.forEach((frame) => history.add(frame));
  page.state = history.newest;

  const moments = frames.map(({ time }) => time - 0.05);
  const shown = (moment) => JSON.stringify(history.stateAt(moment));
  const forwards = moments.map(shown);
  const backwards = moments.toReversed().map(shown).toReversed();
  const eachServer = (valueOf) => Object.fromEntries(servers(page.state).map((one) => [one.name, valueOf(one)]));
  const story = storyAt(history, history.last);
  const { voters, together, enough } = quorum(page.state);
  const { verdict, count, isLeast } = standingAt(page.state, 1) ?? {};

  function headline(lang) {
    setLanguage(lang);
    return [lang, [summarySentence(), ...verdictDetails()].join(" ")];
  }

  return {
    coordinator: page.state.coordinator,
    promised: page.state.ballots.at(-1)?.promised,
    epoch: page.state.epoch,
    lives: eachServer(({ life }) => life),
    silentSince: eachServer(({ life, since }) => (life === "unknown" ? since : null)),
    epochs: eachServer(({ epoch }) => epoch),
    clocks: eachServer(({ clock }) => clock),
    commits: eachServer(({ log }) => log?.commit),
    quorum: { voters, together, enough },
    health: health(page.state).level,
    faults: faultsInForce(page.state).map(({ fault }) => fault),
    lasting: history.spans.faults.filter(({ until }) => until === null).map(({ key }) => key),
    refusal: history.refusalAt(history.last),
    firstEntry: { verdict, count, isLeast },
    headline: Object.fromEntries(LANGUAGES.map(headline)),
    elected: moments.map((moment) => storyAt(history, moment)?.winner).filter(Boolean),
    story: story && { winner: story.winner, events: story.told.map(({ event }) => [event.event, event.time]) },
    sameBackwards: forwards.every((one, place) => one === backwards[place]),
  };
}
