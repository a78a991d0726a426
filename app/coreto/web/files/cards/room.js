// Keeps a card with large letters whole while Details brings the timeline and the fault keys back.

import { useLayoutEffect, useRef } from "../base/view.js";

/**
 * Set `--room` on a card to the share of its column that the footer leaves it. Scaled by that, whatever fits without
 * Details also fits with them. Give the returned `ref` to the card.
 */
export function useRoomBesideFooter() {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => {
    const column = ref.current?.closest(".side");
    const footer = document.querySelector("footer.bottom");
    if (!column || !footer) return undefined;
    const observer = new ResizeObserver(() => {
      const share = column.clientHeight / (column.clientHeight + footer.clientHeight);
      ref.current?.style.setProperty("--room", `${share}`);
    });
    observer.observe(column);
    observer.observe(footer);
    return () => observer.disconnect();
  }, []);
  return ref;
}
