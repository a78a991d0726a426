// A page of the manual uses the colours chosen in the web interface.

import { applyTheme } from "./base/preferences.js";

applyTheme();
