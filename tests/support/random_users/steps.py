"""Picks steps from a seed, plays them on a new cluster, and shrinks a sequence that fails."""

import random
from contextlib import closing

from coreto import Client
from tests.support.classroom import taught_cluster
from tests.support.random_users.browser import Phone, TeacherTab
from tests.support.random_users.model import CHANNELS, CONVERSATIONS, SLIPS, TYPOS, BrokenRuleError, Lesson
from tests.support.random_users.terminal import Terminal

DEVICES = {"prompt": Terminal, "phone": Phone, "teacher": TeacherTab}
STEPS = 25
WEIGHTS = {
    "choose": 5, "join": 2, "slip": 1.5, "typo": 1, "draft": 3, "send": 7, "paste": 1, "paste_with_join": 1,
    "message": 1, "reload": 1.5, "other_tab": 2, "switch": 0.5, "refused_switch": 0.7, "logout": 0.7, "network": 2,
    "post": 1, "whisper": 1, "rename": 1, "delete": 1, "hide": 0.5, "mute": 0.5,
}  # fmt: skip
CHOOSING = ("choose", "join", "paste_with_join")
ARGUMENTS = {
    **dict.fromkeys(CHOOSING, (*CONVERSATIONS, "@bia")),
    **dict.fromkeys(("post", "rename", "delete"), CHANNELS),
    "slip": tuple(SLIPS),
    "typo": tuple(TYPOS),
}


def steps_of(seed):
    generator = random.Random(seed)
    steps = []
    chosen = CHANNELS[-1]
    for name in generator.choices(list(WEIGHTS), WEIGHTS.values(), k=STEPS):
        argument = generator.choice(ARGUMENTS.get(name, [""]))
        steps.append(f"{name} {argument}".strip())
        chosen = argument if name in CHOOSING else chosen
        # Bugs hide where something happens to the conversation in the middle of a text.
        if name == "draft":
            changes = [f"delete {chosen}", f"rename {chosen}"] if chosen in CHANNELS else ["other_tab"]
            steps.append(generator.choice([*changes, "reload", "network"]))
    return steps[:STEPS]


def play(kind, steps, browser):
    """Return the rule that these steps break and how many of them ran, or None."""
    with (
        taught_cluster(servers=1) as (cluster, phones),
        Client(cluster.broker) as reader,
        closing(DEVICES[kind](cluster, phones, browser)) as device,
    ):
        lesson = Lesson(cluster, reader, device)
        count = 0
        try:
            for step in steps:
                count += 1
                name, *arguments = step.split()
                getattr(lesson, name)(*arguments)
                lesson.check_step()
            lesson.check_end()
        except BrokenRuleError as error:
            return error, count
    return None


def failure_report(kind, steps, browser, *, shrinks=True):
    """Play the steps. Return "", or the broken rule and a command that replays as few of them as break it."""
    if (failure := play(kind, steps, browser)) is None:
        return ""
    error, count = failure
    steps = steps[:count]
    size = len(steps) // 2 if shrinks else 0
    while size:
        for start in reversed(range(0, len(steps), size)):
            shorter = steps[:start] + steps[start + size :]
            if shorter != steps and (failure := play(kind, shorter, browser)) and failure[0].rule == error.rule:
                error, steps = failure[0], shorter[: failure[1]]
        size //= 2
    return f"{error}\n  python -m tests.support.random_users {kind} --replay '{'; '.join(steps)}'"
