"""Limits for data from sockets (docs/design/protocol.md §3 and §4)."""

FRAME_BYTES_CLIENT = 64 * 1024
"""Maximum bytes of a frame from a client."""

FRAME_BYTES_PEER = 4 * 1024 * 1024
"""Maximum bytes of a frame between Coreto's roles."""

SUBSCRIPTION_BYTES = 512
"""Maximum bytes of a subscription. It has room for two names: a line of the text view begins with the topic and the
author, and a reader may subscribe to both."""

FRAMES_PER_MESSAGE = 8
"""Maximum frames of a message from a client."""

NAME_CHARACTERS = 32
"""Maximum characters of a name, after trimming and Unicode normalization (NFC)."""

TEXT_BYTES = 4096
"""Maximum bytes of a message text, in UTF-8."""

REQUEST_ID_CHARACTERS = 64
"""Maximum characters of a request id."""

CLOCK_MAX = 2**31
"""Ignore a received Lamport timestamp that is greater than this."""

CLOCK_AHEAD_MAX = 10**6
"""Ignore the Lamport timestamp of a client or an external server that exceeds the role's clock by more than this."""

HISTORY_ROWS_MAX = 500
"""Maximum messages in one `history` reply."""

HISTORY_ROWS_DEFAULT = 100
"""Messages in the reply to a `history` request without `limit`."""

HISTORY_OTHERS_MAX = 100
"""Maximum channels in the `others` of a `history` request."""

SEARCH_PLACES_MAX = 1_000
"""Maximum conversations that a `search` request names."""

PLACES_MAX = 50
"""Maximum conversations in a reply to `places` (the list of a user's conversations), besides direct chats that the
user has never opened. Of further ones, the reply has only the names, in `omitted`."""

UNREAD_MAX = 100
"""Maximum unread messages that `places` counts in each conversation."""

ACTIVE_MAX = 1_000
"""Maximum active users in a reply to `places`. If there are more, it has `active_partial`."""

IGNORED_MAX = 100
"""Maximum users whose messages `places` is sure to leave out. With more, its reply is `partial`."""

LIST_ROWS_MAX = 100_000
"""Maximum names in one `users` or `channels` reply."""

LIST_BYTES_MAX = 1024 * 1024
"""Maximum bytes of the names in one `users` or `channels` reply, and of the channel topics. A longer list is cut, and
`more` is set."""

ANSWER_BYTES_MAX = 48 * 1024
"""Maximum bytes of a `history` reply. A longer reply is cut and has `more` set."""

JSON_DEPTH_MAX = 64
"""Maximum nesting of a JSON message."""

REPLY_DEPTH_MAX = 256
"""Maximum nesting of a MessagePack reply. Python's `str` overflows the stack on some values that it can decode."""

UNREADABLE = "\uffff"
"""Replaces bytes that are not UTF-8. Unicode will never assign this character, so no real text contains it."""
