"""The name codes that a client knows. A name code is the password of a protected user name.

A login does not authorize later requests, so `Codes.added_to` puts the code into every request made as that user.
"""

from __future__ import annotations

from typing import Any

from coreto.wire.name_codes import NAME_CODE
from coreto.wire.names import clean_name
from coreto.wire.refusal import RefusalError
from coreto.wire.services import USER_FIELDS


class Codes:
    """Maps protected user names to their codes. Only one thread may change the codes; others may read them."""

    def __init__(self) -> None:
        self._codes: dict[str, str] = {}

    def of(self, user: str) -> str:
        """Return the code of a name, or an empty string."""
        return self._codes.get(stored_name(user), "")

    def keep(self, user: str, code: str) -> None:
        self._codes[stored_name(user)] = code

    def keep_only(self, user: str, code: str) -> None:
        """Like `keep`, and forget all other names."""
        self._codes = {stored_name(user): code}

    def forget(self, user: str) -> None:
        self._codes.pop(stored_name(user), None)

    def added_to(self, service: str, data: dict[str, Any]) -> dict[str, Any]:
        """Return the data of a request, with the code of the user for whom it acts."""
        user = data.get(USER_FIELDS.get(service, "")) if self._codes else None
        code = self.of(user) if isinstance(user, str) else ""
        return {NAME_CODE: code, **data} if code else data


def stored_name(user: str) -> str:
    """Return the name of a user or channel as the servers spell it."""
    try:
        return clean_name(user)
    except RefusalError:
        return user  # the servers will say what is wrong with it
