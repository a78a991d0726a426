"""What `coreto sub` prints of a publication."""

from argparse import Namespace

import pytest

from coreto.cli.clients.pubsub import _print_publication


@pytest.mark.parametrize("frame", [b"", b"  "])
def test_blank_publication_is_printed_only_when_subscribed_to_all_topics(capsys, frame):
    _print_publication([frame], Namespace(topics=["geral"], json=False))
    assert capsys.readouterr().out == ""
    _print_publication([frame], Namespace(topics=[""], json=False))
    assert capsys.readouterr().out == f"{frame.decode()}\n"
