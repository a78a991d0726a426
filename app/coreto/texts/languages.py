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
    preferences = [flag, *(environ.get(name) for name in ("CORETO_LANG", "LC_ALL", "LC_MESSAGES", "LANG"))]
    preference = next((preference for preference in preferences if preference), "") or _language_of_windows()
    return "pt" if preference.lower().startswith("pt") or language_code(preference) == "pt" else "en"


def language_code(preference: str) -> str:
    """Return `pt` or `en` for a tag or name such as `pt-BR`, `en_US.UTF-8` or `Português`; else return `preference`."""
    return _NAMES.get(re.split(r"[-_. ]", preference.strip().lower(), maxsplit=1)[0], preference)


def _language_of_windows() -> str:
    """Return the display language of Windows, such as `pt_BR`."""
    if sys.platform != "win32":
        return ""
    import ctypes
    import locale

    return locale.windows_locale.get(ctypes.windll.kernel32.GetUserDefaultUILanguage(), "")
