"""The steps for checking a client.

Theory of operation. The client is connected to a real cluster through taps, which record each message (see `relays`).
An `Operator` types into it. Each step ends as soon as the expected messages are in the record. The rules judge the
client afterwards.

If a client gets stuck, the cause may be the dialect of our replies or publications. The checker then starts it again
with another dialect. If that helps, the cause is proven, and the check goes on in the client's dialect.
"""

from __future__ import annotations

import contextlib
import json
import random
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import msgspec
import zmq

from coreto.client.direct_requests import publish_direct
from coreto.client.errors import ClientError
from coreto.net.sockets import Context, connected_socket
from coreto.texts import _
from coreto.tools.check.dialects import (
    JOINING_DIALECT,
    REPLY_DIALECTS,
    WRITES,
    DialectValues,
    name_keys,
    other_publications,
    outcome_of,
)
from coreto.tools.check.program_record import Act, Call, Exchange, Message, body_of, is_covered, meaning_of
from coreto.tools.check.programs.operators import Operator
from coreto.tools.check.programs.recorder import Recorder, StuckError
from coreto.tools.check.programs.relays import Interference
from coreto.tools.check.programs.report import Job
from coreto.tools.check.programs.request_sender import Asker
from coreto.tools.check.programs.steps import GARBAGE, JUMP, Step
from coreto.tools.check.programs.typed_answers import Goal
from coreto.tools.check.rules.client_rules import ROUNDS_TO_ONE_MAX, bot_rounds
from coreto.tools.check.rules.screen_rules import COMPLAINT
from coreto.wire.dialect import Frames, read_dialect
from coreto.wire.publication import Publication

START_SECONDS = 60.0
"""Maximum wait for the first login. Maven and Gradle compile before they run."""
BOT_SECONDS = 45.0
"""Maximum pause of a bot."""
GOAL_SECONDS = 6.0
"""Maximum wait until a typed message reaches the broker."""
SHOWN_SECONDS = 2.5
"""Maximum wait until a publication appears on the screen, or a subscription arrives."""
REPLY_WAIT_SECONDS = 12.0
"""Maximum seconds that a client may wait for a lost reply."""
BOT_ROUNDS = 2
"""The number of rounds that a bot must finish."""
GREETINGS_MAX = 2
"""Maximum messages sent to a client that shows none of them."""
LOGINS_MAX = 3
"""A client that logs in this often has not understood the reply."""
STARTS_MAX = 4
"""Maximum starts of a client until it subscribes again. One that shares a socket between threads sometimes does not."""

PEOPLE = (("ana", "anabela"), ("lia", "liane"), ("mari", "marilia"), ("rafa", "rafaela"), ("edu", "eduarda"))
"""The client's user, and another user whose name begins with the same letters."""
OTHERS = ("bia", "caio", "davi", "nina")
CHANNELS = ("geral", "provas", "praia", "futebol", "cinema", "musica", "viagem", "xadrez")
GREETINGS = ("olá", "atenção", "é já")
QUESTIONS = ("até amanhã", "não é mesmo")
FRUITS = ("abacaxi", "banana", "caju", "goiaba", "jaca", "limao", "manga", "pitanga", "uva")


class World(NamedTuple):
    """The user and channel names of one check. The check's seed determines them."""

    user: str
    namesake: str
    other: str
    channel: str

    def words(self) -> dict[str, str]:
        """Return the values for the placeholders `{user}`, `{other}` and `{channel}`."""
        return {"user": self.user, "other": self.other, "channel": self.channel}


class RealCluster(NamedTuple):
    """The addresses of the cluster behind the taps."""

    broker: str
    xsub: str


def world_of(seed: int) -> World:
    """Return the user and channel names for a seed."""
    generator = random.Random(seed)
    user, namesake = generator.choice(PEOPLE)
    return World(user, namesake, generator.choice(OTHERS), generator.choice(CHANNELS[:4]))


class ClientSteps:
    """The steps of one check."""

    def __init__(
        self,
        context: Context,
        cluster: RealCluster,
        recorder: Recorder,
        interference: Interference,
        operator: Operator,
        job: Job,
    ) -> None:
        self._context = context
        self._cluster = cluster
        self._recorder = recorder
        self._interference = interference
        self._operator = operator
        self._job = job
        self._chance = random.Random(job.seed)
        self._world = world_of(job.seed)
        socket = connected_socket(context, zmq.DEALER, cluster.broker, queue_until_connected=True)
        self._others = Asker(socket, "broker", "", recorder)
        self._count = 0
        self._may_retry = operator.is_tireless and interference.translates
        self._publishes = "publish" in job.edition.demands
        self._is_bot = False
        self._has_subscribed = False

    def close(self) -> None:
        """Close the connection over which the checker sends messages as other users."""
        self._others.socket.close()

    def steps(self) -> Iterator[Step]:
        yield Step(self._begin)
        if self._is_bot:
            yield Step(self._watch_bot, {"C16"}, tries=1)
            yield Step(self._lead_clock, {"C7"}, tries=1)
        else:
            yield Step(self._use_everything, {"C2", "C3", "C5", "C6"}, tries=1)
            yield Step(self._try_other_statuses, {"C17"}, tries=1)
            yield Step(self._be_heard, {"C10"}, tries=1)
            yield Step(self._lead_clock, {"C7"})
            yield Step(self._refuse, {"C12"})
            yield Step(self._write_to_namesake, {"C11"})
            yield Step(self._repeat_and_drop, {"C14"}, tries=1)
            yield Step(self._publish_garbage, {"C15"}, tries=1)
        yield Step(self._withhold_reply, {"C13", "C14"}, tries=1)  # the client may hang for ever
        if self._is_bot:
            yield Step(self._offer_no_channel, {"C2", "C3", "C5", "C6"}, tries=1)

    # The start.

    def _begin(self) -> None:
        """Make the client log in, join a channel if it can, and send a message."""
        has_logged_in = self._others.ask("login", user=self._world.other, jump=JUMP) is not None
        if not has_logged_in or not all(self._others.ask("channel", channel=channel) for channel in CHANNELS):
            raise StuckError(_("The server does not answer the requests of the assignment."))
        is_working = self._enter()
        if not (is_working and self._is_subscribed()) and self._may_retry and (answered_calls := self._answered()):
            suspect_call = answered_calls[0] if self._operator.is_alive else answered_calls[-1]
            evidence = suspect_call.evidence
            reason = self._operator.excuse()
            if not is_working and not self._operator.is_alive:
                self._recorder.act("exited on reply", evidence, why=reason)
            is_working = self._try_other_replies(evidence) or (is_working and self._enter())
            if not is_working:
                raise StuckError(reason)
        if not is_working:
            raise StuckError(self._operator.excuse())
        if self._is_bot:
            burst = str(self._job.edition.numbers.burst or 0)
            self._recorder.act("bot", channels=",".join(CHANNELS), burst=burst)
        self._recorder.act("working")

    def _enter(self) -> bool:
        """Start the client and make it send its first message; return whether it does."""
        recorder = self._recorder
        operator = self._operator
        self._start()
        if not operator.pursue("login", "", self._has_begun, recorder.at_least(START_SECONDS)):
            return False
        if not self._publishes:
            operator.settle()
            return operator.is_alive and len(self._answered("login")) == 1
        if operator.offers("join"):
            since = recorder.now
            channel = self._world.channel
            operator.pursue(
                "join", "", lambda record: set(record.topics()) - {self._user(), "servers"}, SHOWN_SECONDS * 2
            )
            operator.settle()
            record = recorder.exchange()
            if not operator.is_tireless or channel in " ".join(record.typed()[-2:]):
                recorder.act("joined", channel=channel, printed=record.printed(since)[:1000])
        has_written = self._writes_after(recorder.exchange().started)
        operator.pursue(
            "write",
            self._text(),
            lambda record: has_written(record) or self._repeats_login(),
            recorder.at_least(BOT_SECONDS),
        )
        record = recorder.exchange()
        writes = self._answered(*WRITES)
        self._is_bot = operator.is_tireless and bool(writes) and not any(_is_typed(call, record) for call in writes)
        return has_written(record)

    def _start(self) -> None:
        self._operator.stop()
        self._interference.life += 1
        self._recorder.act("started")
        self._operator.start()

    def _has_begun(self, _record: Exchange) -> bool:
        return bool(self._answered("login", *WRITES))

    def _repeats_login(self) -> bool:
        return len(self._answered("login")) >= LOGINS_MAX and not self._answered(*WRITES)

    def _is_subscribed(self) -> bool:
        """Wait until the client has subscribed to all that it needs."""
        if self._is_bot or "subscribe" not in self._job.edition.demands:
            return True
        record = self._recorder.exchange()
        needed_topics = [
            self._user(),
            *(action.words["channel"] for action in record.acts("joined") if action.time > record.started),
        ]
        has_all = self._recorder.wait(
            GOAL_SECONDS / 2,
            lambda latest_record: all(is_covered(topic, latest_record.topics()) for topic in needed_topics),
        )
        self._has_subscribed |= has_all
        return has_all

    def _enter_again(self) -> bool:
        """Restart the client; return whether it works and has subscribed."""
        tries = STARTS_MAX if self._has_subscribed and self._operator.is_tireless else 1
        return any(self._enter() and self._is_subscribed() for _try in range(tries))

    def _try_other_replies(self, evidence: tuple[Message, ...]) -> bool:
        """Start the client with replies in other words until it works; return whether it does."""
        original_dialect = self._interference.dialect
        channel_calls = self._answered("channel")
        is_refused = any(call.answer and outcome_of(body_of(call.answer)) is False for call in channel_calls)
        has_complained = (
            not self._operator.is_alive or not self._answered(*WRITES) or self._complains(self._answered()[0])
        )
        candidates = [JOINING_DIALECT] if is_refused else []
        if has_complained:
            candidates += REPLY_DIALECTS
        for values in candidates:
            self._speak(values, JOINING_DIALECT if is_refused else {})
            if self._enter() and self._is_subscribed():
                name = "joins by creating" if values is JOINING_DIALECT else "other replies"
                self._recorder.act(name, evidence, dialect=json.dumps(values))
                return True
            self._interference.dialect = original_dialect
        return False

    def _speak(self, *values: DialectValues) -> None:
        current_values = msgspec.json.decode(msgspec.json.encode(self._interference.dialect))
        self._interference.dialect = read_dialect([current_values, *values])

    def _complains(self, call: Call) -> bool:
        output = self._recorder.exchange().printed(call.asked.time)
        return COMPLAINT.search(output) is not None

    def _why_ended(self) -> str:
        return "" if self._operator.is_alive else self._operator.excuse()

    def _revive(self) -> None:
        if not self._operator.is_alive and not self._enter_again():
            raise StuckError(self._operator.excuse())

    # What the client does.

    def _use_everything(self) -> None:
        """Make the client send every request that it offers."""
        goals: dict[Goal, tuple[str, ...]] = {"users": ("users",), "channels": ("channels",), "create": ("channel",)}
        if self._publishes:
            goals |= {"direct": WRITES, "write": WRITES}
        for goal, services in goals.items():
            self._revive()
            if goal == "write" or self._operator.offers(goal):
                text = self._token() if goal == "create" else self._text()
                self._operator.pursue(goal, text, self._writes_after(self._recorder.now, services), GOAL_SECONDS)
                self._operator.settle()
                if not self._operator.is_alive and goal in ("users", "channels", "create"):
                    evidence = self._answered()[-1].evidence
                    self._recorder.act("exited on reply", evidence, why=self._operator.excuse())

    def _try_other_statuses(self) -> None:
        """Find out whether the client reports a message as refused because it expects another word than `OK`."""

        def complains() -> bool:
            self._write()
            self._operator.settle()
            return all(map(self._complains, self._answered("publish")[-1:]))

        if not self._may_retry or not self._publishes or not complains() or not self._answered("publish"):
            return
        original_dialect = self._interference.dialect
        evidence = self._answered("publish")[-1].evidence
        for values in REPLY_DIALECTS:
            self._speak(values)
            is_satisfied = not complains()
            self._interference.dialect = original_dialect
            if is_satisfied and complains():
                status = values["replies"].get("status")
                needed_values = {"replies": {"status": {"OK": status["OK"]}}} if status else values
                self._speak(needed_values)
                self._recorder.act("other replies", evidence, dialect=json.dumps(needed_values))
                return

    def _write(self) -> bool:
        self._revive()
        return self._operator.pursue("write", self._text(), self._writes_after(self._recorder.now), GOAL_SECONDS)

    def _watch_bot(self) -> None:
        """Watch a bot until it has finished some rounds, however long its messages take."""
        messages_max = ROUNDS_TO_ONE_MAX * (self._job.edition.numbers.burst or 1)
        while self._await_bot():
            rounds = bot_rounds(self._recorder.exchange())
            if (
                len(rounds) > BOT_ROUNDS
                or not rounds
                or len(rounds[-1]) > messages_max
                or len(self._answered(*WRITES)) > 4 * messages_max
            ):
                break
        record = self._recorder.exchange()
        last_reply = tuple(record.messages("broker", sent=False)[-1:])
        self._recorder.act("bot watched", last_reply, ended=self._why_ended(), since=str(record.started))

    def _await_bot(self) -> bool:
        """Wait for the next message of a bot; return whether there is one."""
        has_written = self._writes_after(self._recorder.now)
        self._recorder.wait(
            self._recorder.at_least(BOT_SECONDS), lambda record: has_written(record) or not self._operator.is_alive
        )
        return has_written(self._recorder.exchange())

    def _offer_no_channel(self) -> None:
        """Start a bot with an empty list of channels, so that it sends the request that creates one, if it has that."""
        self._interference.hides_channels = True
        self._start()
        if self._operator.pursue("login", "", lambda _record: self._answered("channels"), GOAL_SECONDS * 2):
            self._recorder.wait(SHOWN_SECONDS, lambda _record: self._answered("channel", *WRITES))

        def has_gone_on(record: Exchange) -> bool:
            """Only the request after `channel` shows what the reply did to the bot's clock."""
            return meaning_of(record.calls("broker")[-1].asked).service != "channel" or not self._operator.is_alive

        self._recorder.wait(self._recorder.allowed(BOT_SECONDS), has_gone_on)

    # Messages from other users.

    def _be_heard(self) -> None:
        """Send messages to the client until it shows one; if it shows none, try the formats of other programs."""
        if not is_covered(self._topic(), self._recorder.exchange().topics()):
            return
        for _message in range(GREETINGS_MAX):
            action = self._publish("said")
            if self._operator.look(action, SHOWN_SECONDS):
                self._operator.settle()
                return
        self._write()  # a client with one thread may show messages only after an input
        if self._may_retry and not self._operator.look(action, SHOWN_SECONDS / 2):
            self._try_other_publications(action)
            self._interference.only = b""

    def _try_other_publications(self, action: Act) -> None:
        for number in range(len(list(other_publications(self._sample())))):
            self._interference.only = b"nothing yet"  # the client's own first message would come back in our format
            if not self._operator.is_alive or self._recorder.exchange().printed(action.time).strip():
                self._enter_again()  # the thread that reads publications may have died
                self._operator.settle()
            sample = self._sample()
            self._interference.only = sample.message.encode()
            dialect, frames = list(other_publications(sample))[number]
            action = self._recorder.act("tried", user=sample.user, token=sample.message)
            self._publish_raw(frames)
            if self._operator.look(action, SHOWN_SECONDS / 2):
                self._operator.settle()
                working_dialect = name_keys(dialect, sample, self._recorder.exchange().printed(action.time))
                self._recorder.act(
                    "understood", dialect=json.dumps(working_dialect), format=working_dialect["publications"]["format"]
                )
                self._speak(working_dialect)
                return

    def _sample(self) -> Publication:
        topic = self._topic()
        return Publication(topic, topic == self._user(), self._world.other, self._token(), 1, 1, "", time.time(), JUMP)

    def _topic(self) -> str:
        """Return a channel that the client has subscribed to, or else the name of its user."""
        topics = self._recorder.exchange().topics()
        used_channels = [str(meaning_of(call.asked).data.get("channel")) for call in self._answered("publish")]
        channels = (*used_channels[-1:], self._world.channel, *CHANNELS)
        return next((channel for channel in channels if is_covered(channel, topics)), self._user())

    def _publish_and_look(self, name: str) -> bool:
        """Send a message as another user; return whether the client shows it."""
        return self._operator.look(self._publish(name), SHOWN_SECONDS)

    def _publish(self, name: str) -> Act:
        self._revive()
        other = self._world.other
        token = self._token()
        topic = self._topic()
        text = f"{self._chance.choice(GREETINGS)}, {token} 🎉\n{self._chance.choice(QUESTIONS)}"
        action = self._recorder.act(name, user=other, token=token, text=text)
        if topic == self._user():
            self._others.ask("message", src=other, dst=topic, message=text, jump=JUMP)
        else:
            self._others.ask("publish", user=other, channel=topic, message=text, jump=JUMP)
        return action

    def _hears(self) -> bool:
        """Whether the client has shown a message, so that it makes sense to disturb its publications."""
        record = self._recorder.exchange()
        return bool(record.acts("understood")) or any(
            action.words["token"] in record.printed() for action in record.acts("said")
        )

    def _lead_clock(self) -> None:
        """Publish a Lamport value that is ahead of all replies. Once the client has shown it, make the client write."""
        if self._is_bot:
            is_listening = self._operator.is_alive and bool(self._recorder.exchange().topics())
        else:
            is_listening = self._hears()
        if not is_listening:
            return
        self._interference.lead = self._peek().encode()
        action = self._publish("lead")
        if self._operator.look(action, SHOWN_SECONDS):
            self._recorder.pause(SHOWN_SECONDS / 5)  # a client may print first, and set its clock afterwards
            for _message in range(2):  # a bot may have stamped its first message before the publication arrived
                since = self._recorder.now
                is_written = self._await_bot() if self._is_bot else self._write()
            if is_written:
                self._recorder.act("lead shown", token=action.words["token"], since=str(since))

    def _write_to_namesake(self) -> None:
        """Send a direct message to a user whose name starts with the name of the client's user, such as `anabela` for
        `ana`.

        The client must not show this message. Then send a message that the client must show.
        """
        if not self._hears():
            return
        user = self._user()
        token = self._token()
        namesake = self._world.namesake if self._world.namesake.startswith(user) else f"{user}bela"
        self._others.ask("login", user=namesake)
        self._recorder.act("said aside", token=token, other=namesake, topic=user)
        self._others.ask("message", src=self._world.other, dst=namesake, message=token)
        self._publish_and_look("after aside")

    def _repeat_and_drop(self) -> None:
        """Deliver one publication twice, and drop another. Then deliver one more, so that the client can notice the gap
        in the sequence numbers."""
        if not self._hears():
            return
        self._interference.repeat = self._peek().encode()
        repeated = self._publish("repeated")
        self._publish_and_look("after repeat")
        self._operator.look(repeated, SHOWN_SECONDS / 2)
        self._interference.drop = self._peek().encode()
        dropped = self._publish("dropped")
        self._publish_and_look("after drop")
        self._operator.look(dropped, SHOWN_SECONDS / 2)

    def _publish_garbage(self) -> None:
        if not self._hears():
            return
        self._revive()
        self._recorder.act("garbage")
        self._publish_raw((self._topic().encode(), GARBAGE))
        self._operator.settle()
        if self._operator.is_alive:
            self._publish_and_look("after garbage")
        self._recorder.act("garbage over", ended=self._why_ended())

    def _publish_raw(self, frames: Frames) -> None:
        with contextlib.suppress(ClientError):
            publish_direct(self._context, self._cluster.xsub, frames)

    # Requests that fail.

    def _refuse(self) -> None:
        self._revive()
        self._operator.settle()
        reason = _("The channel is closed for today.")
        text = self._text()
        self._interference.refuse_next = reason
        since = self._recorder.now
        is_refused = self._operator.pursue("write", text, self._writes_after(since), GOAL_SECONDS)
        self._interference.refuse_next = ""
        if is_refused:
            evidence = next(call.evidence for call in self._answered(*WRITES) if call.asked.time >= since)
            self._operator.read_complaint(reason)
            self._operator.settle()
            self._recorder.act("refused", evidence, text=text, reason=reason, ended=self._why_ended())

    def _withhold_reply(self) -> None:
        if self._is_bot and not self._operator.is_alive:
            return
        self._revive()
        self._interference.keep_next = True
        has_written = self._await_bot() if self._is_bot else self._write()
        if has_written:
            self._recorder.wait(REPLY_WAIT_SECONDS, lambda record: _sends_again(record) or not self._operator.is_alive)
            record = self._recorder.exchange()
            if not self._is_bot and self._operator.is_alive and not _sends_again(record):
                self._write()  # the client may have given up, and have returned to its prompt
            self._recorder.act("silence", seconds=str(int(REPLY_WAIT_SECONDS)), ended=self._why_ended())
        self._interference.keep_next = False

    # Names and messages.

    def _answered(self, *services: str) -> list[Call]:
        """Return the answered requests of the running client; only those for `services`, if there are any."""
        connection_prefix = f"{self._interference.life}:"
        calls = (
            call
            for call in self._recorder.exchange().calls("broker")
            if call.asked.connection.startswith(connection_prefix)
        )
        return [call for call in calls if call.answer and (not services or meaning_of(call.asked).service in services)]

    def _writes_after(self, moment: float, services: tuple[str, ...] = WRITES) -> Callable[[Exchange], bool]:
        """Return a function that checks whether the program has sent a message since `moment` and received the reply.

        If the checker did not forward the message, no reply is expected.
        """

        def reached(record: Exchange) -> bool:
            calls = [call for call in record.calls("broker") if call.asked.time >= moment]
            return any(
                (sent_call.answer or sent_call.asked.withheld) and meaning_of(sent_call.asked).service in services
                for sent_call in calls
            )

        return reached

    def _user(self) -> str:
        names = [meaning_of(call.asked).data.get("user") for call in self._answered("login")]
        return names[-1] if names and isinstance(names[-1], str) else self._world.user

    def _text(self) -> str:
        return f"oi {self._token()}"

    def _token(self) -> str:
        token = self._peek()
        self._count += 1
        return token

    def _peek(self) -> str:
        """Return the unique word that the next test message will contain."""
        return f"{FRUITS[self._count % len(FRUITS)]}{self._count + 100}"


def _is_typed(call: Call, record: Exchange) -> bool:
    """Whether the text of a message comes from a line that the checker has typed."""
    text = str(meaning_of(call.asked).data.get("message"))
    lines = record.typed()
    request_text = str(body_of(call.asked).fields)
    return text in lines or any(
        fruit in line and line.split()[-1] in request_text for line in lines for fruit in FRUITS
    )


def _sends_again(record: Exchange) -> bool:
    requests = record.messages("broker", sent=True)
    withheld_at = next((message.time for message in requests if message.withheld), float("inf"))
    return requests[-1].time > withheld_at
