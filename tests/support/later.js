// Lets time pass for one tab: records a few seconds of the busy cluster, and repeats them with later times.

async (seconds) => {
  const SAMPLE_SECONDS = 3;
  const { coreto } = globalThis;
  const { link } = coreto.app;
  const draw = link.onLine;
  const sample = [];
  link.onLine = (line) => (line.ways && sample.push(line), draw(line));
  const isRound = ({ event }) => event.event === "clock_round";
  const isQuietRound = (told) => isRound(told) && told.event.clocks.every((clock) => !clock.left_out);
  const lacksRound = () => coreto.page.tab === "clocks" && !sample.some(({ told }) => told.some(isQuietRound));
  while (!sample.length || sample.at(-1).time - sample[0].time < SAMPLE_SECONDS || lacksRound())
    await new Promise((done) => setTimeout(done, 100));
  link.onLine = () => {};

  // Elections and faults happen only once.
  const text = JSON.stringify(
    sample.map((frame) => ({ ...frame, stories: [], told: frame.told.filter(isQuietRound) })),
  );
  const period = sample.at(-1).time - sample[0].time + 0.1;
  const isTime = (value) => typeof value === "number" && Math.abs(value - sample[0].time) < 1e5;
  let { number } = sample.at(-1);
  for (let shift = period; shift < seconds + period; shift += period) {
    for (const frame of JSON.parse(text, (_key, value) => (isTime(value) ? value + shift : value)))
      draw({ ...frame, number: (number += 1) });
  }
  coreto.app.draw();
};
