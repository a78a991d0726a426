"""Cluster health as seen by a client: which roles are down and whether the chat is available.

The REPL and web interface only display this state; they infer nothing themselves. It is computed in four steps:

    check          decides which programs to query, and for how long
    observations   holds their replies
    assess         evaluates them, using `links`
    state          is the result
"""
