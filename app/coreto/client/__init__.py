"""The client library: requests (`Client`), subscriptions (`Subscription`), and a `Bot`."""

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
