"""`N_` marks a message for translation, so that `scripts/messages` finds it, but does not translate it.

Use it for constants, which are created before the language is chosen. Pass the message to `_` when it is shown.
"""


def N_(message: str) -> str:
    """Mark a message for translation and return it unchanged."""
    return message
