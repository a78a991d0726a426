"""Every system's poller reports the same descriptors."""

import socket
from contextlib import closing

import pytest

from coreto.net.descriptor_poller import DescriptorPoller, PortablePoller

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("kind", [DescriptorPoller, PortablePoller], ids=["this system", "portable"])
def test_poller_reports_only_registered_descriptors_that_are_readable(kind):
    near, far = socket.socketpair()
    with near, far, closing(kind()) as poller:
        poller.register(near.fileno())
        poller.register(far.fileno())
        assert poller.poll(0) == []
        far.send(b"x")
        assert [descriptor for descriptor, _events in poller.poll(5.0)] == [near.fileno()]
        poller.unregister(near.fileno())
        assert poller.poll(0) == []
