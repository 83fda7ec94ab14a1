"""A minute of harm by many hands: mutated frames of every API on every listener, bombs in every codec, small requests that ask for large
answers, clients that never read. Demanded: the broker lives, stays small, and goes on to serve the others."""

import contextlib
import json
import random
import socket
import struct
import threading
import time
from pathlib import Path

import pytest
from kafka.record.default_records import DefaultRecordBatchBuilder

from Support.broker import Broker, free_port
from Support.clients.clients import create_topic
from Interop.hostile.test_hostile import Bystander
from Support.formats.wire import FETCH, LIST_OFFSETS, METADATA, PRODUCE, Connection, fetch_body, frame, produce_body, string

MIB = 1 << 20
# A batch that unpacks to the most there may be is held once in full, for a moment.
RESIDENT_MAX = 450 * MIB
# Of somebody who only wants to work, on two cores that the broker shares with this process, which does all the harm.
DELAY_MAX = 1.0
GOLDEN = Path(__file__).resolve().parents[2] / "Protocol/GoldenTests" / "Golden" / "messages.jsonl"


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    """With all listeners that there are."""
    controller, zookeeper = free_port(), free_port()
    broker = Broker(tmp_path_factory.mktemp("campaign"), {"zookeeper.listeners": f"127.0.0.1:{zookeeper}"})
    broker.properties["listeners"] += f",CONTROLLER://127.0.0.1:{controller}"
    broker.properties["controller.listener.names"] = "CONTROLLER"
    broker.start()
    broker.others = [("127.0.0.1", port) for port in (controller, zookeeper, broker.http_port)]
    for topic in ("bystander", "target"):
        create_topic(broker.bootstrap, topic)
    create_topic(broker.bootstrap, "packed", partitions=50, compression_type="gzip")
    yield broker
    print(broker.tail() if not broker.is_alive() else "")
    broker.kill()


@pytest.fixture
def watched(target):
    """The broker, and somebody who only wants to work."""
    bystander = Bystander(target)
    bystander.start()
    yield target
    # Whatever the harm left to be done must not hold up anybody either.
    time.sleep(0.5)
    bystander.ended.set()
    bystander.join(30)
    target.check_alive()
    if bystander.failure:
        raise AssertionError("the bystander was not served") from bystander.failure
    assert bystander.worst < DELAY_MAX, f"a bystander waited {bystander.worst:.2f} s"
    assert target.peak_resident_bytes() < RESIDENT_MAX, f"resident at its worst: {target.peak_resident_bytes() / MIB:.0f} MiB"


def together(count: int, work) -> None:
    """Runs `work(number)` on as many threads; what one of them fails of is raised."""
    failures = []

    def run(number):
        try:
            work(number)
        except BaseException as failure:
            failures.append(failure)
    threads = [threading.Thread(target=run, args=(number,), daemon=True) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)
    if failures:
        raise failures[0]


def golden_requests() -> list[tuple[int, int, bytes]]:
    """API, version and body, as other programs encoded them."""
    found = []
    with open(GOLDEN) as lines:
        for line in lines:
            entry = json.loads(line)
            if entry["kind"] == "request":
                found.append((entry["api"], entry["version"], bytes.fromhex(entry["hex"])))
    return found


def mutated(data: bytes, chance: random.Random) -> bytes:
    """Some bytes changed, lengths that lie, pieces lost or doubled."""
    body = bytearray(data)
    for _ in range(chance.choice([0, 1, 1, 2, 5])):
        if not body:
            break
        at = chance.randrange(len(body))
        match chance.randrange(5):
            case 0: body[at] = chance.randrange(256)
            case 1: body[at:at + 4] = struct.pack(">i", chance.choice([-1, -2**31, 2**31 - 1, 1 << 20, 65536]))
            case 2: body[at:at + 2] = struct.pack(">h", chance.choice([-1, -2**15, 2**15 - 1]))
            case 3: del body[at:at + chance.randrange(1, 9)]
            case 4: body[at:at] = body[max(0, at - 8):at] * chance.choice([1, 50])
    return bytes(body)


def test_mutated_frames_on_every_listener(watched):
    requests = golden_requests()
    ends = time.monotonic() + 20

    def attack(number: int):
        chance = random.Random(number)
        places = [watched.address] * 3 + watched.others
        while time.monotonic() < ends:
            burst = b""
            for _ in range(chance.choice([1, 3, 20])):
                api, version, body = chance.choice(requests)
                flexible = b"\0" if chance.random() < 0.7 else b""
                data = frame(api, version, flexible + mutated(body, chance))
                burst += data if chance.random() < 0.9 else mutated(data, chance)
            with contextlib.suppress(OSError, AssertionError), Connection(chance.choice(places), timeout=0.05) as link:
                link.send(burst)
                while link.socket.recv(1 << 16):
                    pass
    together(4, attack)


def bomb(codec: int, unpacked: int) -> bytes:
    """One record of zeros, in a batch of a few kilobytes."""
    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, 1 << 30)
    assert builder.append(0, int(time.time() * 1000), None, bytes(unpacked), []) is not None
    return bytes(builder.build())


@pytest.fixture(scope="module")
def bombs():
    """Built before the bystander starts: copying so much holds Python's global lock, and would stall its thread."""
    # gzip, snappy, lz4, zstd: as much as a batch of a megabyte unpacks to.
    return [bomb(codec, size) for codec, size in ((1, 120 * MIB), (2, 16 * MIB), (3, 120 * MIB), (4, 120 * MIB))]


def test_bombs_in_every_codec(bombs, watched):
    small = bomb(1, 900_000)

    def attack(number: int):
        with Connection(watched.address, timeout=30) as link:
            assert link.produce("target", 0, bombs[number])[0] == 0
            # To fifty partitions that want them in another form.
            records = struct.pack(">i", len(small)) + small
            body = string(None) + struct.pack(">hii", -1, 10_000, 1) + string("packed") + struct.pack(">i", 50)
            body += b"".join(struct.pack(">i", partition) + records for partition in range(50))
            for _ in range(4):
                link.send(frame(PRODUCE, 7, body))
            # Look-ups by time unpack what they meet; who asked leaves at once.
            look = struct.pack(">ii", -1, 1) + string("target") + struct.pack(">iiq", 1, 0, int(time.time() * 1000) - 1)
            link.send(frame(LIST_OFFSETS, 1, look) * 500)
            time.sleep(2)
    together(4, attack)
    time.sleep(3)


def test_small_requests_with_large_answers(watched):
    for number in range(20):
        create_topic(watched.bootstrap, f"wide{number}", partitions=50)
    everything = frame(METADATA, 1, struct.pack(">i", -1))
    # One resource, as often as fits: broker 1.
    one = struct.pack(">b", 4) + string("1") + struct.pack(">i", -1)
    configs = frame(32, 1, struct.pack(">i", 30_000) + one * 30_000 + b"\1")
    poll = frame(FETCH, 4, fetch_body("bystander", offset=1 << 40, wait_ms=3000, min_bytes=1))
    waiting = frame(FETCH, 4, fetch_body("target", offset=4, wait_ms=3000, min_bytes=MIB))

    def attack(number: int):
        links = [Connection(watched.address, timeout=5, receive_buffer=4096) for _ in range(10)]
        for link in links:
            with contextlib.suppress(OSError):
                link.socket.settimeout(0.5)
                link.send((poll, waiting, configs, everything)[number] + everything * 511)
        time.sleep(3)
        for link in links:
            link.socket.close()
    together(4, attack)


def test_clients_that_never_read(watched):
    links = []
    for number in range(300):
        link = Connection(watched.address, timeout=0.2, receive_buffer=4096)
        links.append(link)
        with contextlib.suppress(OSError):
            link.send(frame(METADATA, 1, struct.pack(">i", -1)) * 20 if number % 2 else frame(FETCH, 4, fetch_body("bystander")) * 20)
    for address in watched.others:
        for _ in range(70):
            silent = socket.create_connection(address, timeout=1)
            links.append(silent)
            with contextlib.suppress(OSError):
                silent.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n")
    time.sleep(3)
    for link in links:
        (link.socket if isinstance(link, Connection) else link).close()
