"""The replicated log: elections, replication, membership and repair (replication.md).

Coreto's protocol is Raft's replication, with a bully election and the first phase of Paxos in place of Raft's vote.
Read the modules in this order:

    failure_detector   a follower suspects a coordinator that has stopped responding
    election           a pre-vote decides which server runs for coordinator: the highest-ranked healthy one
    fitness            a server that is far slower than the others, or badly connected, is unfit
    candidacy          that server collects promises, and adopts the most up-to-date log
    promises           a voter promises a newer epoch, and rejects all older ones
    replication        as coordinator, it sends entries to the followers, and commits those that a majority has stored
    following          a follower stores those entries if they extend its log
    replica            moves a server between these roles
"""
