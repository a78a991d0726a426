// The lesson player of this browser tab.

import { page } from "../frame/app.js";
import { LessonPlayer } from "../model/lesson-player.js";

export const player = new LessonPlayer();

export const learner = {
  /** Whether the tab shows more than the card is about. */
  hasDetails: false,
};

/** Whether there is no class: nobody has invited phones. */
export const isAlone = () => page.right === "teach" && !page.here.phone;
