"""A program's life: a list of *runs*, each from a start to an end.

Three sources know something about it: the connections in the capture, the operating system, and the container engine.
Each reports what it sees, and only `Life` decides what that means.
"""

from dataclasses import dataclass

RUNS_MAX = 200
"""Maximum runs that are kept of one program. A client that closes all its sockets between requests has many."""
DISCONNECTED = "disconnected"


@dataclass(eq=False, slots=True)
class Run:
    """One run of a program."""

    start: float
    end: float | None = None
    how: str = ""
    """How it ended: killed, crashed, exited, or `DISCONNECTED` if only its connections show that."""


class Life:
    """The runs of one program. Other modules read the attributes, and only the methods here change them."""

    __slots__ = (
        "connected_at",
        "connections",
        "doubted_at",
        "has_hung_up",
        "has_process",
        "last_close",
        "restarts",
        "runs",
        "started",
        "sure_since",
    )

    def __init__(self, *, has_process: bool = False) -> None:
        self.runs: list[Run] = []
        self.restarts = 0
        self.started = 0.0
        """When its latest run began."""
        self.has_process = has_process
        """Whether the operating system knows its process, and so reports its end."""
        self.connected_at = 0.0
        """When its latest run first had a connection; a container may take seconds to get that far."""
        self.connections = 0
        self.last_close = 0.0
        """When one of its connections last ended."""
        self.has_hung_up = False
        """Whether it has closed a lasting connection since it last opened one."""
        self.doubted_at = 0.0
        """When a loose socket that may be its own first hung up, or 0 if it has had a new connection since."""
        self.sure_since = 0.0
        """Since when it has run for certain: its start, or its first connection after it may have ended."""

    # Evidence.

    def on_connection(self, time: float, *, is_open: bool) -> None:
        # Packets may be read after the engine has reported an end, so they begin no run after such a report.
        if not self.runs or self.runs[-1].how == DISCONNECTED:
            self._begin(time)
        if self.connected_at < self.started:
            self.connected_at = time
        if self.may_have_ended:
            self.sure_since = time
        self.doubted_at = 0.0
        self.has_hung_up = False
        self.connections += is_open

    def on_close(self, time: float, *, hangs_up: bool) -> None:
        """`hangs_up`: the program closed a socket that it would keep while it runs. One that opens a socket for each
        request runs on without any connection."""
        self.connections -= 1
        self.last_close = time
        self.has_hung_up |= hangs_up
        if self.is_disconnected and self.is_running and not self.has_process:
            self._end(time, DISCONNECTED)

    def on_loose_hang_up(self, time: float) -> None:
        """Some program has hung up, and it may be this one. If only its brief sockets are known, nothing else shows
        its end."""
        if not self.has_process:
            self.doubted_at = self.doubted_at or time

    def on_refused(self, accepted_at: float) -> None:
        """A port at which it last accepted a connection at `accepted_at` has refused one. That alone is no end: a
        program may close one socket, and others may keep trying the port of an earlier run."""
        if self.may_have_ended and accepted_at >= self.started:
            self._end(self.doubted_at, DISCONNECTED)

    def on_container_start(self, time: float) -> None:
        if self.is_down:
            self._begin(time)

    def on_process_start(self, time: float) -> None:
        if self.runs and self.is_running and self.has_process:
            self.on_exit(time, "exited")
        if not (self.runs and self.is_running):
            self._begin(time)
        self.has_process = True

    def on_exit(self, time: float, how: str) -> None:
        """The report may be late, so the time at which the program hung up is more exact."""
        self._end(min(time, self.last_close) if self.is_disconnected else time, how)

    def absorb(self, part: Life) -> None:
        """Add the life of a host that has turned out to be this program: some of its sockets, or its next process."""
        if part.has_process:
            self.on_process_start(part.started)
        self.connections += part.connections

    # Questions.

    @property
    def is_running(self) -> bool:
        return not self.runs or self.runs[-1].end is None

    @property
    def is_down(self) -> bool:
        """Whether the engine or the operating system has reported its end. Its connections may still look open, if it
        was cut off from the network."""
        return not self.is_running and self.runs[-1].how != DISCONNECTED

    @property
    def may_have_ended(self) -> bool:
        """Whether it is unknown if it still runs. It must then be judged neither as running nor as down."""
        return bool(self.doubted_at) and self.is_running and not self.connections

    @property
    def is_disconnected(self) -> bool:
        return self.has_hung_up and not self.connections

    @property
    def ended(self) -> float:
        """When its latest run ended; while it runs, when one of its connections last did."""
        return self.last_close if self.is_running else self.runs[-1].end or 0.0

    @property
    def absent_since(self) -> float:
        """When its previous run ended, or 0 in its first run."""
        return (self.runs[-2].end or 0.0) if len(self.runs) > 1 else 0.0

    def connected_until(self, now: float) -> float:
        return now if self.connections else self.ended

    def run_at(self, time: float) -> Run | None:
        """Return the latest run that had begun by `time`. It may have ended before."""
        return next((run for run in reversed(self.runs) if run.start <= time), None)

    def was_away(self, time: float) -> bool:
        run = self.run_at(time)
        return run is not None and run.end is not None and run.end <= time

    def _begin(self, time: float) -> None:
        self.restarts += bool(self.runs)
        self.runs.append(Run(time))
        del self.runs[:-RUNS_MAX]
        self.started = self.sure_since = time
        self.doubted_at = 0.0
        self.has_hung_up = False

    def _end(self, time: float, how: str) -> None:
        if not self.runs:  # a container may exit before its first connection
            self._begin(time)
        run = self.runs[-1]
        run.end = max(time, run.start)
        run.how = how
