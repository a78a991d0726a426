// Puts the puzzles into the frame: a list under Learn, and the open one over everything else.

import { addLearnSection, addListener, addPanel } from "../frame/registry.js";
import { gameNow, resumeAfterReload } from "./game.js";
import { AllPuzzles } from "./offers.js";
import { PuzzleScreen } from "./screen.js";

addLearnSection({ order: 15, View: AllPuzzles });
addPanel({ name: "puzzle", place: "over", isShown: () => gameNow() !== null, View: PuzzleScreen });
addListener((line) => "standing" in line && resumeAfterReload());
