// The room that the open tab has. Letters never shrink, so a tab with little room leaves out details.

import { page } from "./app.js";

const CRAMPED_REM = 28.5; // a projector with large letters leaves about 25
const CRAMPED_WITH_DETAILS_REM = 44; // beside a card, the side panels of a tab go below its picture

/** In rem. The height is infinite where the page scrolls as a whole. */
export const tabSize = { width: Infinity, height: Infinity };

/** `frame.css` has the same two queries. */
export const isPhone = () => matchMedia("(max-width: 56em)").matches;
export const scrollsAsWhole = () => isPhone() || matchMedia("(max-height: 32em)").matches;

export const isCramped = () => tabSize.height < (page.hasDetails ? CRAMPED_WITH_DETAILS_REM : CRAMPED_REM);
