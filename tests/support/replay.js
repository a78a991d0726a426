// Stands in for Coreto's web server, in the gallery: the page reads its stream from `replay.send`.

(() => {
  const ALIVE_MS = 1000;
  let stream;
  const body = new ReadableStream({ start: (controller) => (stream = controller) });
  const write = (text) => stream.enqueue(new TextEncoder().encode(`${text}\n`));
  const nextFrame = () => new Promise((done) => requestAnimationFrame(done));
  setInterval(() => write('{"alive":true}'), ALIVE_MS);
  sessionStorage.setItem("exploring", "yes");
  globalThis.fetch = async (path) => new Response(path === "live" ? body : "{}");

  globalThis.replay = {
    /** A tab measures itself, and is then drawn again. */
    async drawn() {
      const layout = () => document.body.innerHTML;
      for (let before = ""; before !== layout();) {
        before = layout();
        await nextFrame();
        await nextFrame();
      }
    },

    async send(text) {
      const { number } = JSON.parse(text.split("\n").findLast((line) => line.startsWith('{"number"')));
      write(text);
      while (globalThis.coreto?.app.player.history.frames.at(-1)?.number !== number) await nextFrame();
      await this.drawn();
    },

    show(tab) {
      globalThis.coreto.page.tab = tab;
      globalThis.coreto.app.draw();
      return this.drawn();
    },
  };
})();
