"""Says whether the chat works, and why. `/status` begins with this; `page/files/texts/summary.js` has its words too."""

from __future__ import annotations

from coreto.core.health.state import ClusterState
from coreto.texts import N_, _, plural


def summary_of(state: ClusterState) -> str:
    """Return one to three sentences, or an empty string if the state's problem says more than they could."""
    match state.writes:
        case "stored":
            return f"{_describe_majority(state)} {_describe_margin(state)}"
        case "slow":
            template = N_("The chat stalls: every majority needs a slow disk ({names}), so messages may time out.")
            return _(template, names=", ".join(state.slow_disks))
        case "unsent" if state.broker == "stranded":
            return _("The chat works only for Coreto's own clients: the broker gets no answer from the servers.")
        case "unsent":
            return _("The chat works only for Coreto's own clients: the broker does not answer.")
        case "misrouted":
            template = N_(
                "The chat fails here: {count} of {total} {servers} are a majority, but out of the broker's reach."
            )
            return _(template, **_counts(state))
        case "waiting":
            return _("The chat waits: the servers are electing a coordinator.")
        case "refused" if state.service == "no_quorum":
            return _describe_minority(state)
        case "unknown" if state.service == "unknown" and state.stream_failure is None:
            return _("It is not known whether the chat works: no majority of the servers has answered in time.")
        case _:
            return ""


def voters_noun(state: ClusterState) -> str:
    """Return the word for a count of the voters: beside a learner, they are not all the servers."""
    return _("voters") if state.learners else _("servers")


def _counts(state: ClusterState) -> dict[str, object]:
    servers = voters_noun(state)
    return {"count": state.contact_count, "total": len(state.voters), "majority": state.majority, "servers": servers}


def _describe_majority(state: ClusterState) -> str:
    if len(state.voters) == 1:
        return _("The chat works: its only voter is a majority.")
    if state.contact_count == len(state.voters):
        return _(
            "The chat works: all {total} {servers} are in contact, and {majority} are a majority.", **_counts(state)
        )
    return _("The chat works: {count} of {total} {servers} are a majority.", **_counts(state))


def _describe_margin(state: ClusterState) -> str:
    if state.spare_count:
        return plural(
            state.spare_count,
            N_("It survives the loss of any one of them."),
            N_("It survives the loss of any {count} of them."),
        )
    if state.contact_count == len(state.voters) and state.is_margin_exact:
        return _("One failure stops it.")
    return _("One more failure stops it.") if state.is_margin_exact else _("One more failure can stop it.")


def _describe_minority(state: ClusterState) -> str:
    if state.contact_count is None:
        template = N_(
            "The chat has stopped: no quorum. A majority is {majority} of {total} {servers}, but too few reach each "
            "other."
        )
    elif state.silent_majority:
        template = N_(
            "The chat has stopped here: no quorum. A majority is {majority} of {total} {servers}, but this machine "
            "reaches only {count}."
        )
    else:
        template = N_(
            "The chat has stopped: no quorum. A majority is {majority} of {total} {servers}, but the largest group in "
            "contact has {count}."
        )
    return _(template, **_counts(state))
