"""How a diagram shows the values of a node's variables."""

from coreto.exercises.variables import describe


def test_object_with_slots_is_described_with_its_fields_in_order():
    class Base:
        __slots__ = ("kind", "empty")  # noqa: RUF023

    class Message(Base):
        __slots__ = ("term", "body", "__dict__")  # noqa: RUF023

    message = Message()
    message.body, message.term, message.kind, message.extra = "oi", 3, "put", None
    assert describe(message) == 'Message(kind="put", term=3, body="oi", extra=None)'
