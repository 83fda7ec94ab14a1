"""Small responses arrive whole and in order, whether or not io_uring submits them with the loop's wait."""

import time

import pytest

from Support.faults import syscall_filter
from Support.formats.wire import FETCH, Connection, batch, fetch_body, frame


@pytest.fixture(params=[None, "old-io-uring"])
def cluster(request, new_cluster):
    cluster = new_cluster(3, {"socket.send.buffer.bytes": 4096, "num.network.threads": 1})
    for server in cluster.servers:
        server.prefix = syscall_filter.prefix(request.param) if request.param else []
    cluster.start().create("t", [[1, 2, 3]])
    cluster.wait_in_sync()
    return cluster


def test_a_reader_whose_socket_keeps_filling_gets_every_byte(cluster):
    values = [bytes([number]) * (1000 + 331 * number) for number in range(20)]
    with Connection(cluster.servers[0].address, 60, receive_buffer=2048) as link:
        assert [link.produce("t", 0, batch([value]))[0] for value in values] == [0] * len(values)
        for count in range(1, len(values) + 1):
            for offset in range(count):
                link.send(frame(FETCH, 4, fetch_body("t", 0, offset, 1)))
                time.sleep(0.002)  # Each response is a send of its own.
            assert [values[offset] in link.answer() for offset in range(count)] == [True] * count
    cluster.crash()
    assert cluster.start().values("t")[0] == values
