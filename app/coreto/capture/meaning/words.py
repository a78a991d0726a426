"""The one table of words that groups use, in English and Portuguese. Behaviour decides what a message or a field is
for; a word only breaks a tie, or stands in while there is no behaviour to go by."""

from __future__ import annotations

import re
from functools import lru_cache

LETTERS_MAX = 200
"""Only the beginning of a longer text is searched."""

KIND_KEYS = ("service", "type", "action", "op", "operation", "cmd", "command", "method", "kind", "event", "func",
             "function", "msg_type", "message_type", "tipo", "acao", "servico", "operacao", "comando",
             "funcao")  # fmt: skip
DIRECTIONS = ("request", "req", "response", "reply", "rep", "res", "requisicao", "pedido", "resposta")
"""Kinds that say only which way a message goes."""

WORDS = {
    # Kinds of requests.
    "login": r"log_?[io]n|logar|sign_?in|auth",
    "users": r"users|usu[aá]rios",
    "list": r"list|channels|canais",
    "create": r"creat|cria|^channel$|^canal$|(new|add|novo)_?c",
    "direct": r"^message$|direct|privat|privad",
    "publish": r"publi|^post|^pub($|_)",
    "rank": r"rank",
    "heartbeat": r"heart|beat|batimento|alive|^hb|ping",
    "asks the reference": r"rank|heart",
    "time request": r"clock|rel[oó]gio|time|hora|berkeley|tempo",
    "synchronise": r"sync|sincron",
    "election": r"ele[ci]|bully|vot[eo]",
    "announcement": r"coord|leader|l[ií]der|announce|an[uú]nci|elected|eleito|victory|winner",
    "step of an election": r"request|start|(?<![a-z])(ok|ack|answer)\b",
    "copy": r"snap|state|estado|r[eé]plic|hist|dump|copy|c[oó]pia",
    "direction": f"^({'|'.join(DIRECTIONS)})$",
    # Keys.
    "kind": f"^({'|'.join(KIND_KEYS)})$",
    "text": r"mess|mens|msg|text|conte|body|corpo",
    "channel": r"chan|canal|t[oó]pic",
    "user": r"user|usu|nick|n[ao]me",
    "own name": r"^((server|servidor|user|usuario|bot|client|node|sender)?_?(name|nome|id)?|from|origem)$",
    "timestamp": r"time|^ts$|^ts_|_ts$|hora|date|tempo|_at$|instant|stamp",
    "logical clock": r"lamport|l[oó]gic|clock|rel[oó]gio|^lc$|^rl$",
    "physical clock": r"offset|a[dj]+ust|di(ff|fer)|delta|drift|skew|desvio|corre|physic|f[ií]sic|wall|_ms$",
    "other number": r"rank|port|count$|(^|_)id$",
    "session": r"sess|token|user|client|auth",
    "coordinator": r"coord|leader|l[ií]der|eleito|elected|winner|master",
    "former": r"old|prev|known|anterior|antigo|dead|fail",
    "candidate": r"^(from|to|candidat\w*)$",
    "status": r"stat|situ|result|code|type|tipo|^\d*$",
    "succeeded": r"^(ok|success|sucesso|status)$",
    "error": r"^err",
    # Values, and lines of a log.
    "refusal": r"err|fail|falh|nok|inv[aá]lid|denied|negad|reject|not.?found|recus",
    "down": r"down|dead|inactive|inativo|offline|unavailable|indispon",
    "trouble": r"err|exception|time.?out|timed out|traceback|panic|falh|^\s+at ",
    # Names of containers.
    "bot": r"bot|client",
    "server": r"serv(er|idor)|srv",
}

_PATTERNS = {concept: re.compile(pattern, re.IGNORECASE) for concept, pattern in WORDS.items()}


def says(concept: str, text: str) -> bool:
    """Whether a text contains one of the words for a concept of `WORDS`."""
    return _says(concept, text[:LETTERS_MAX])


def names_logical_clock(key: str) -> bool:
    return says("logical clock", key) and not says("physical clock", key)


@lru_cache(maxsize=8192)
def _says(concept: str, text: str) -> bool:
    return _PATTERNS[concept].search(text) is not None
