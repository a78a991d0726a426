"""The client library: requests (`Client`), subscriptions (`Subscription`), and an automated client (`Bot`).

The names exported here are the public API (docs/en/python.md). The modules fall into three groups:

- Requests: `client`, which uses `session_driver` for retries, `connections` for sockets, and `directory` for addresses.
- Threadless subscriptions for user code: `subscription`, `subscription_driver`, `subscription_state`.
- Coreto's own REPL, web interface and commands: `chat` combines several clients with `inbox`, a thread for
  subscriptions, and with cluster queries (`cluster_checker`, `membership`, `admin`, `clocks`).
"""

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
