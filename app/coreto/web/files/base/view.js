// The view library (Preact with htm), with types. No other module imports the vendored file.

import { html, render, useEffect, useLayoutEffect, useMemo, useRef, useState } from "../preact-htm.mjs";

export { html, render, useEffect, useLayoutEffect, useMemo, useRef, useState };

/** @typedef {import("../preact-htm.mjs").View} View What a component returns. */

/**
 * Follow the size of an element. Give the returned `ref` to the element.
 * @returns {{ ref: { current: Element | null }, width: number, height: number, rem: number }} pixels; 0 until it is known
 */
export function useSize() {
  const ref = useRef(/** @type {Element | null} */ (null));
  const [size, setSize] = useState({ width: 0, height: 0, rem: 18 });
  useLayoutEffect(() => {
    const element = ref.current;
    if (!element) return undefined;
    const measure = () => {
      const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
      setSize({ width: element.clientWidth, height: element.clientHeight, rem });
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, []);
  return { ref, ...size };
}
