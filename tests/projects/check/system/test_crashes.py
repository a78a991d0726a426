"""The checker blames the program that crashed, and none of those that needed it."""

from random import Random

import pytest

from tests.projects.check.system.measure.seeds import named, planted, recording_of, report_of
from tests.projects.check.system.measure.variation import Variation
from tests.projects.check.system.measure.world import BEGAN
from tests.projects.check.system.verdicts import in_2025, verdicts_of
from tests.support.repetitions import repetitions


def dying(victim, seconds, *, bots_wait=True):
    """Return a variation in which one container crashes, and bots may then wait forever for a lost reply."""

    class Dies:
        class World:
            has_died = False

            def sleep(self, pause):
                rest = BEGAN + seconds - self.time
                if not self.has_died and rest < max(pause, 4):
                    if rest > 0.2:
                        self.run_timers_until(BEGAN + seconds)
                    if victim in (*self.running, "broker", "proxy"):
                        self.has_died = True
                        self.print(victim, "Segmentation fault")
                        self.exit(victim, 139)
                super().sleep(pause)

            def is_dead(self, name):
                return self.has_died and name == victim

            def link(self, name, socket, host, its_socket, port):
                return (
                    (Nowhere, Nowhere)
                    if self.is_dead(host) and host in ("broker", "proxy")
                    else super().link(name, socket, host, its_socket, port)
                )

            def publish(self, name, topic, message):
                if not self.is_dead("proxy"):
                    super().publish(name, topic, message)

            def through_broker(self, name, *arguments):
                reply = None if self.is_dead("broker") else super().through_broker(name, *arguments)
                if reply is None and self.has_died and bots_wait and name in self.bots:
                    self.running.pop(name, None)
                return reply

    return Dies


class Nowhere:
    """A connection to a dead program: nothing reaches the network."""

    @staticmethod
    def send(*_frames):
        pass


FURTHER_SEEDS = [pytest.param(seed, marks=pytest.mark.nightly("a further seed")) for seed in range(1000, 1040)]


@pytest.mark.parametrize("seed", [*range(repetitions(4)), *FURTHER_SEEDS])
def test_program_killed_at_a_random_time_gets_a_finding_and_no_other_is_wrong(seed):
    random = Random(seed)
    edition, part = random.choice(["2025", "2026", "2026"]), random.choice([1, 2, 3, 4, 5])
    case = named(edition=edition, part=part, servers=3 if edition == "2025" else random.choice([2, 3]), seed=seed)
    healthy = recording_of(case).record
    victim = random.choice([member.name for member in healthy.members])
    last_stop = next(action.time for action in healthy.actions if (action.kind, action.name) == ("stop", ""))
    variation = dying(victim, random.uniform(0, last_stop - BEGAN - 5), bots_wait=random.random() < 0.7)
    report = report_of(recording_of(case._replace(disguises=(Variation(variation),))))
    verdicts = {verdict.rule: verdict for verdict in report.verdicts}
    print(
        case,
        victim,
        *(f"{one.rule} {one.result}: {one.cause}" for one in verdicts.values() if one.result != "ok"),
        sep="\n",
    )
    assert verdicts["P1"].result in ("no verdict", "fragile")
    assert f"{victim} | Segmentation fault" in verdicts["P1"].lines
    others = [member.name for member in healthy.members if member.name != victim]
    for verdict in verdicts.values():
        if verdict.result == "wrong":
            assert victim in verdict.cause, verdict.rule
            assert not any(name in verdict.cause for name in others), verdict.rule


def test_rule_that_was_broken_before_the_crash_stays_wrong():
    case = named("RareHeartbeat")
    last_stop = next(action.time for action in recording_of(case).record.actions if action.kind == "stop")
    verdicts = verdicts_of(case._replace(disguises=(Variation(dying("broker", last_stop - BEGAN - 5)),)))
    assert (verdicts["P1"].result, verdicts["P26"].result) == ("fragile", "wrong")


def restarting(request_count, *, bots_wait):
    """Return a variation in which a server crashes once on a bot's request, and its restart policy brings it back."""

    class Restarts:
        class World:
            has_died = False

            def handle(self, host, handler, frames, message):
                is_due = host == "server-1" and self.running[host].count >= request_count and not self.has_died
                if not (is_due and message and message["op"] in ("login", "channels", "channel", "publish")):
                    return super().handle(host, handler, frames, message)
                self.has_died = True
                self.exit(host, 1)
                self.time += 0.5
                self.start(host)
                return None

            def through_broker(self, name, *arguments):
                if name in self.bots and name not in self.running:
                    return None
                had_died = self.has_died
                reply = super().through_broker(name, *arguments)
                if bots_wait and self.has_died and not had_died:
                    self.running.pop(name, None)
                return reply

    return Variation(Restarts)


@pytest.mark.parametrize(("defect", "rule"), [("RareHeartbeat", "P26"), ("OtherTopic", "P14")])
def test_server_that_came_back_from_a_crash_excuses_no_later_defect(defect, rule):
    verdicts = verdicts_of(named(defect)._replace(disguises=(restarting(1, bots_wait=False),)))
    assert (verdicts["P1"].result, verdicts[rule].result) == ("no verdict", "wrong")


def test_bot_that_still_waits_for_a_restarted_server_is_not_wrong():
    verdicts = verdicts_of(named(part=2)._replace(disguises=(restarting(4, bots_wait=True),)))
    assert verdicts["P1"].result == "no verdict"
    assert "wrong" not in {verdict.result for verdict in verdicts.values()}


def coming_back(victim, seconds, down_seconds=1.0, *, bots_wait=False):
    """Return a variation in which the broker, the proxy or the reference crashes, and is soon started again."""

    class ComesBack:
        class World(dying(victim, seconds, bots_wait=bots_wait).World):
            is_back = False

            def is_dead(self, name):
                return super().is_dead(name) and not self.is_back

            def exit(self, name, status):
                links = [key for key in self.links if key[1] == name]
                super().exit(name, status)
                if name != victim:
                    return
                topics = {one: list(own) for one, own in self.topics.items()}
                self.run_timers_until(self.time + down_seconds)
                self.is_back = True
                self.start(name)
                for one, host, port in links:
                    if one in self.servers and one in self.running and host != "reference":
                        sockets = ("REP", "DEALER") if host == "broker" else ("PUB", "XSUB")
                        if port != self.proxy_ports[1]:
                            self.link(one, sockets[0], host, sockets[1], port)
                if name == "proxy":
                    topics, self.topics = topics | self.topics, {}
                    for one, topic in [(one, topic) for one, own in topics.items() for topic in own]:
                        self.subscribe(one, topic)

    return Variation(ComesBack)


FURTHER_PAIR = pytest.mark.nightly("a further pair; CI has each program and each defect")


@pytest.mark.parametrize(
    ("victim", "defect", "rule"),
    [
        ("broker", "RareHeartbeat", "P26"),
        pytest.param("broker", "PublishesNothing", "P14", marks=FURTHER_PAIR),
        pytest.param("proxy", "RareHeartbeat", "P26", marks=FURTHER_PAIR),
        ("proxy", "PublishesNothing", "P14"),
        ("reference", "RareHeartbeat", "P26"),
        pytest.param("reference", "PublishesNothing", "P14", marks=FURTHER_PAIR),
    ],
)
def test_other_program_that_came_back_from_a_crash_excuses_no_unrelated_defect(victim, defect, rule):
    way = "late" if defect == "PublishesNothing" else "all"
    verdicts = verdicts_of(named(defect, way=way, part=3)._replace(disguises=(coming_back(victim, 4),)))
    assert (verdicts["P1"].result, verdicts[rule].result) == ("no verdict", "wrong")


@pytest.mark.parametrize(("victim", "part"), [("broker", 2), ("proxy", 2), ("reference", 4)])
def test_what_was_lost_during_a_restart_is_not_wrong(victim, part):
    verdicts = verdicts_of(named(part=part)._replace(disguises=(coming_back(victim, 6, 14, bots_wait=True),)))
    assert verdicts["P1"].result == "no verdict"
    assert "wrong" not in {verdict.result for verdict in verdicts.values()}


@pytest.mark.parametrize("seconds", [6, pytest.param(15, marks=pytest.mark.nightly("a further moment"))])
def test_bursts_that_a_brokers_restart_cut_short_are_not_wrong(seconds):
    verdicts = verdicts_of(named()._replace(disguises=(coming_back("broker", seconds, 10),)))
    assert "wrong" not in {verdict.result for verdict in verdicts.values()}


class DiesOfALogin:
    class Server:
        def on_login(self, request):
            if not request["user"].startswith("robo"):
                raise ValueError
            return super().on_login(request)


@pytest.mark.parametrize("case", [planted(DiesOfALogin, 2), in_2025(planted(DiesOfALogin, 2))], ids=["2026", "2025"])
def test_crash_on_an_ordinary_checker_request_is_not_excused(case):
    verdicts = verdicts_of(case)
    assert verdicts["P1"].result == "no verdict"
    assert "on an ordinary request" in verdicts["P1"].cause
    assert "wrong" not in {verdict.result for verdict in verdicts.values()}


def test_crash_on_a_guessed_request_is_excused():
    class DiesOfAGuess:
        class Server:
            def ask_for_list(self):
                pass

        class Reference:
            def on_list(self, request):
                raise ValueError

    verdicts = verdicts_of(planted(DiesOfAGuess, 3))
    assert verdicts["P1"].result == "ok"
    assert "may have caused: reference" in verdicts["P1"].cause


def test_servers_that_cannot_restart_without_the_dead_reference_do_not_fail_the_storage_rule():
    class NeedsTheReference:
        class Server:
            def register(self):
                if "reference" not in self.world.running:
                    self.world.later(self.name, 0, lambda: self.world.exit(self.name, 1))
                super().register()

            def serve(self, request):
                return super().serve(request) if self.world.time > self.started_at + 0.1 else None

            def start(self):
                self.started_at = self.world.time
                super().start()

    variations = Variation(dying("reference", 20, bots_wait=False)), Variation(NeedsTheReference)
    verdicts = verdicts_of(named(part=3)._replace(disguises=variations))
    assert verdicts["P1"].cause.startswith("reference exited")
    assert (verdicts["P11"].result, verdicts["P11"].needs) == ("not reached", ("P1",))
