"""The client library: requests (`Client`), subscriptions (`Subscription`), and a `Bot`."""

import os

from coreto.client.client import Client
from coreto.client.conversations import PlacesState, PlaceState
from coreto.client.errors import (
    ArgumentError,
    ClientError,
    ClosedError,
    GivenUpError,
    ProtocolError,
    RefusedError,
    TimedOutError,
    UnreachableError,
)
from coreto.client.subscription import Subscription
from coreto.texts import choose_language
from coreto.texts.catalogue import activate_unless_chosen
from coreto.wire.publication import Publication

__all__ = [
    "ArgumentError",
    "Client",
    "ClientError",
    "ClosedError",
    "GivenUpError",
    "PlaceState",
    "PlacesState",
    "ProtocolError",
    "Publication",
    "RefusedError",
    "Subscription",
    "TimedOutError",
    "UnreachableError",
]

# The library does not follow the system's language, because programs compare its messages.
activate_unless_chosen(choose_language(os.environ.get("CORETO_LANG") or "en", {}))
