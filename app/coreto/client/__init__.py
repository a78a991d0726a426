"""The client library: requests (`Client`), subscriptions (`InboxWorker`), and a `Bot`."""

from coreto.client.client import Client
from coreto.client.conversations import PlacesState, PlaceState
from coreto.client.errors import ClientError, ProtocolError, RefusedError, TimedOutError, UnreachableError

__all__ = [
    "Client",
    "ClientError",
    "PlaceState",
    "PlacesState",
    "ProtocolError",
    "RefusedError",
    "TimedOutError",
    "UnreachableError",
]
