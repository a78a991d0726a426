// The view library (Preact with htm), with types. No other module imports the vendored file.

// @ts-ignore -- the vendored file is minified and has no types
import * as vendored from "../preact-htm.mjs";

/** @typedef {object | string | number | boolean | null | undefined} View What a component returns. */

/**
 * @typedef {object} Library
 * @property {(strings: TemplateStringsArray, ...values: unknown[]) => View} html
 * @property {(view: View, parent: Element) => void} render
 * @property {<T>(first: T | (() => T)) => [T, (next: T | ((before: T) => T)) => void]} useState
 * @property {(effect: () => void | (() => void), inputs?: unknown[]) => void} useEffect
 * @property {(effect: () => void | (() => void), inputs?: unknown[]) => void} useLayoutEffect
 * @property {<T>(first: T) => { current: T }} useRef
 * @property {<T>(compute: () => T, inputs: unknown[]) => T} useMemo
 */

const library = /** @type {Library} */ (/** @type {unknown} */ (vendored));

export const { html, render, useState, useEffect, useLayoutEffect, useRef, useMemo } = library;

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
