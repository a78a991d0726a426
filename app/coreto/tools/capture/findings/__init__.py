"""Finds likely mistakes in the traffic, such as a request without a reply. Each is a *finding*.

`dispatcher` passes the traffic to the watchers, and `listing` keeps what they find. The sentences for the user are in
`journal.finding_sentences`. A finding is withdrawn if later traffic disproves it. That something did *not* happen is
reported only if the connections on which it would show were read completely.
"""
