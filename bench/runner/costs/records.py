"""Loads that write and read records."""

import itertools
import random
import time
from collections.abc import Iterable, Iterator
from functools import partial

from runner.costs.link import Request, request
from runner.costs.rig import CODECS, Load, Rig, batch, list_offsets, produce


def fetch(topics: Iterable[str], offset: int = 0, partitions: int = 1, limit: int = 1 << 20, wait: int = 0) -> Request:
    wanted = [{"partition": index, "fetchOffset": offset, "partitionMaxBytes": limit} for index in range(partitions)]
    return request("Fetch", 12, maxWaitMs=wait, minBytes=1, topics=[{"topic": t, "partitions": wanted} for t in topics])


def writes(rig: Rig) -> Iterator[Load]:
    def appending(case: str, codec: str, stored_as: str = "producer") -> Load:
        one = produce(rig.topic(config={"compression.type": stored_as}), batch(each, codec))
        return Load(case, "record", lambda: each * rig.link.run([one] * 100, 5))

    each, partitions = rig.size(80), rig.size(30)
    for codec in CODECS:
        yield appending(f"produce batches of {each}, {codec}", codec)
    yield appending(f"recompress batches of {each} from lz4 to zstd", "lz4", "zstd")
    yield rig.repeat(f"produce one record to each of {partitions} partitions",
                     produce(rig.topic(partitions), batch(1), partitions), 30)


def reads(rig: Rig) -> Iterator[Load]:
    topic, count, began = rig.topic(), rig.size(1200), int(time.time() * 1000) - 10**6
    rig.link.run((produce(topic, batch(1, timestamp=began + number), acks=1) for number in range(count)), 5)
    rig.link.run([produce(topic, batch(1))])  # It commits the others.
    offsets = random.Random(1).choices(range(count // 2 + 1), k=200)
    for case, requests in {
        f"fetch {count // 10} KiB of one-record batches": [fetch([topic], at, limit=count * 102) for at in offsets],
        f"fetch 4 KiB among {count} batches": [fetch([topic], at, limit=4096) for at in offsets],
        f"ListOffsets by time among {count} batches": [list_offsets([topic], 1, began + at) for at in offsets],
    }.items():
        yield Load(case, "request", partial(rig.link.run, requests))


def fan_out(rig: Rig) -> Iterator[Load]:
    def deliver() -> int:
        for offset in itertools.islice(offsets, 10):
            waiting = fetch([topic], offset, wait=30_000).frame
            for link in links:
                link.send(waiting)
            rig.link.run([write])
            for link in links:
                link.answer()
        return 10 * len(links)

    topic, links, offsets = rig.topic(), rig.links(rig.size(50)), itertools.count()
    write = produce(topic, batch(1))
    yield Load(f"one record to {len(links)} waiting consumers", "delivery", deliver)
    for link in links:
        link.socket.close()
