"""The fair queue loses nothing, and keeps each sender's order."""

import random

import pytest

from coreto.core.server.fair_queue import FairQueue


@pytest.mark.parametrize("seed", range(10))
def test_fair_queue_pops_a_senders_oldest_item_and_evicts_its_newest(seed):
    chance, queue, paths = random.Random(seed), FairQueue(), {}
    for number in range(500):
        action = chance.choice(["add"] * 3 + ["pop", "evict", "remove"]) if paths else "add"
        if action == "add":
            paths[number] = chance.choice("ab"), chance.choice("xy")
            queue.add(paths[number], number)
        elif action == "remove":
            item = chance.choice(list(paths))
            queue.remove(paths.pop(item), item)
        else:
            item = getattr(queue, action)()
            from_sender = [other for other, path in paths.items() if path == paths[item]]
            assert item == from_sender[0 if action == "pop" else -1]
            del paths[item]
        assert queue.size == len(paths)
