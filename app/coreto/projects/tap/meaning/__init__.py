"""Infers what the messages of an unknown chat system mean. Start with `reading`, which combines the other modules.

`content` flattens one message, and `message_kinds` sorts messages into shapes. `chat` infers the purposes of the
clients' requests, and `coordinator` those of the servers' messages. `lamport` and `counters` find the logical clock.
"""
