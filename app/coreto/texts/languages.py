"""Chooses the language of messages and help."""

import re
import sys
from collections.abc import Mapping

LANGUAGES = ("pt", "en")
_NAMES = {
    **dict.fromkeys(("pt", "ptbr", "português", "portugues", "portuguese"), "pt"),
    **dict.fromkeys(("en", "english", "inglês", "ingles"), "en"),
}


def choose_language(flag: str | None, environ: Mapping[str, str]) -> str:
    """Return the language from the command-line option `--lang`, else from CORETO_LANG, else from the system. If it is
    not Portuguese, return English."""
    wishes = [flag, *(environ.get(name) for name in ("CORETO_LANG", "LC_ALL", "LC_MESSAGES", "LANG"))]
    wish = next((wish for wish in wishes if wish), "") or _language_of_windows()
    return "pt" if wish.lower().startswith("pt") or language_code(wish) == "pt" else "en"


def language_code(wish: str) -> str:
    """Return `pt` or `en` for a tag or name such as `pt-BR`, `en_US.UTF-8` or `Português`; else return `wish`."""
    return _NAMES.get(re.split(r"[-_. ]", wish.strip().lower(), maxsplit=1)[0], wish)


def _language_of_windows() -> str:
    """Return the display language of Windows, such as `pt_BR`."""
    if sys.platform != "win32":
        return ""
    import ctypes
    import locale

    return locale.windows_locale.get(ctypes.windll.kernel32.GetUserDefaultUILanguage(), "")
