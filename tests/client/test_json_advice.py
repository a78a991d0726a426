"""The chat suggests JSON only if a student's server may be behind the broker."""

from concurrent.futures import ThreadPoolExecutor

import msgpack
import pytest
import zmq

from coreto.client.chat import NetworkChat
from coreto.client.errors import ClientError

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("serves_students", [False, True])
def test_error_from_a_broker_suggests_json_only_if_it_serves_students_servers(serves_students):
    error = {"status": "erro", "code": "no_quorum", "final": serves_students}
    with zmq.Context() as context, context.socket(zmq.REP) as broker, ThreadPoolExecutor(1) as threads:
        address = f"tcp://127.0.0.1:{broker.bind_to_random_port('tcp://127.0.0.1')}"
        with NetworkChat(broker=address, proxy=address, reference="") as chat:
            request = threads.submit(chat.ask, "users")
            assert broker.poll(5000)
            broker.recv()
            broker.send(msgpack.packb({"service": "users", "data": error}))
            with pytest.raises(ClientError):
                request.result()
            assert chat.may_need_json == serves_students
