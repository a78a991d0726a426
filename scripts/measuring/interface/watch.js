// Runs in the page that page.py opens. All results are milliseconds.

const nextPicture = () => new Promise(requestAnimationFrame);
const p95 = (all) => all.sort((one, other) => one - other)[Math.floor(all.length * 0.95)] ?? 0;

/** The time from the address to the first picture with servers in it. */
globalThis.firstPicture = (async () => {
  while (!document.querySelector("[data-server], [data-role], .paper")) await nextPicture();
  return performance.now();
})();

/** Watch the stage; return the 95th percentile of a message's age when it is drawn, and of the time between two pictures. */
globalThis.watch = async (seconds) => {
  const { app, page } = globalThis.coreto;
  document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "s", bubbles: true }));
  if (!page.isLive) {
    app.player.goTo(0);
    app.player.playing = true;
  }
  const [ages, gaps] = [[], []];
  let [before, drawn] = [await nextPicture(), app.player.history.frames.length];
  for (const until = before + 1000 * seconds; before < until; ) {
    const arrived = app.player.history.frames.slice(drawn); // the page draws them in the next picture
    drawn += arrived.length;
    const now = await nextPicture();
    for (const [time] of arrived.flatMap(({ ways }) => ways).flatMap((way) => way[5])) ages.push(Date.now() - 1000 * time);
    gaps.push(now - before);
    before = now;
  }
  return { age: p95(ages), frame: p95(gaps), pictures: gaps.length };
};
