"""What the console costs: the time until a page is usable with many topics, and producers' throughput beside it.

Throughput varies by 10% from second to second, which hides the cost of one viewer. So the requests of a page are
recorded in Chromium, and replayed for many viewers at once, in random alternation with none. The loss is divided by
the number of viewers. The browser is closed meanwhile, since it normally runs on another machine.
The data is in memory, so that producers are limited by the CPU, which is what the console uses.

Run it with the Python of .venv, and NEEDLETAIL set to a release binary.
"""

import argparse
import itertools
import math
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "Tests/Interop"))

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from playwright.sync_api import Browser, Page

from broker import binary
from browser import Console, chromium
from cluster import Cluster
from http_api import API

# The route, and text that shows that its data has arrived.
PAGES = {"": "Broker 3", "topics": "t-00001", "topics?search=t-0999": "t-09990", "topics/t-05000/partitions": "Leader"}
WATCHED_ROUTES = ["", "topics", "topics?sort=size", "topics/bench/partitions", "topics/bench/records?live=true"]
RECORDING_SECONDS = 31
PHASE_SECONDS = 0.5
VIEWERS = 30
# A broker serves 16, and a closed one ends only at its next write.
TAILS = 8


def create_topics(cluster: Cluster, count: int) -> None:
    admin = AdminClient(cluster.client_config())
    for first in range(0, count, 1000):
        topics = [NewTopic(f"t-{number:05}", 1, 1) for number in range(first, first + 1000)]
        for future in admin.create_topics(topics, operation_timeout=60).values():
            future.result()


def time_pages(browser: Browser, url: str) -> None:
    for route, text in PAGES.items():
        times = []
        for _ in range(5):
            console = Console(browser, url)
            started = time.monotonic()
            console.open(route)
            console.page.wait_for_function(
                "text => document.querySelector('main')?.textContent.toLowerCase().includes(text)", arg=text.lower()
            )
            times.append(time.monotonic() - started)
            console.context.close()
        print(f"/#/{route}: usable after {1000 * statistics.median(times):.0f} ms, at most {1000 * max(times):.0f} ms")


def record_requests(browser: Browser, url: str) -> dict[str, list[str]]:
    """For each route, its tail and the requests after it has loaded."""
    consoles = {route: Console(browser, url) for route in WATCHED_ROUTES}
    sent: list[tuple[Page, float, str]] = []
    for route, console in consoles.items():
        console.page.on("request", lambda request: sent.append((request.frame.page, time.monotonic(), request.url)))
        console.open(route)
    loaded = time.monotonic() + 2
    consoles[""].page.wait_for_timeout(1000 * (2 + RECORDING_SECONDS))
    kept = [(page, address.removeprefix(url)) for page, at, address in sent if at > loaded or "/tail?" in address]
    return {route: [path for page, path in kept if page is console.page] for route, console in consoles.items()}


def produced(api: API) -> int:
    return sum(partition["endOffset"] for partition in api.get("topics/bench/partitions")["items"])


def run_phase(api: API, polls: Iterator[str], rate: float, tails: list[str]) -> tuple[float, int]:
    """Polls at most at `rate`. Returns the producer's records per second, and the number of polls."""
    with ExitStack() as stack:

        def connect() -> HTTPConnection:
            return stack.enter_context(closing(HTTPConnection("127.0.0.1", api.port)))

        for path in tails:
            stream = connect()
            stream.request("GET", path)
            assert stack.enter_context(stream.getresponse()).status == 200
        # The random start keeps the mean rate exact when less than one poll is due.
        connection, count, offset = connect(), 0, random.random()
        before, started = produced(api), time.monotonic()
        while (elapsed := time.monotonic() - started) < PHASE_SECONDS:
            if count + offset > rate * elapsed:
                time.sleep(0.005)
                continue
            connection.request("GET", next(polls))
            response = connection.getresponse()
            assert response.read() and response.status == 200
            count += 1
        return (produced(api) - before) / (time.monotonic() - started), count


def measure_loss(api: API, name: str, requests: list[str], rounds: int) -> None:
    polls = [path for path in requests if "/tail?" not in path]
    tails = [path for path in requests if "/tail?" in path]
    viewers, rate = float(TAILS if tails else VIEWERS), len(polls) / RECORDING_SECONDS
    cycle, losses, sent = itertools.cycle(polls), [], 0
    for _ in range(rounds):
        rates = {}
        for is_open in random.sample([False, True], 2):
            rates[is_open], count = run_phase(api, cycle, is_open * viewers * rate, is_open * TAILS * tails)
            sent += count
            time.sleep(0.5 if tails else 0)
        losses.append(math.log(rates[False] / rates[True]))
    if polls:
        viewers = min(viewers, sent / (rate * rounds * PHASE_SECONDS))
    mean, margin = statistics.mean(losses), 2 * statistics.stdev(losses) / math.sqrt(rounds)
    print(
        f"{name}: {rate:.1f} requests/s; {viewers:.0f} viewers cost {100 * mean:.1f}% ± {100 * margin:.1f}; "
        f"one costs {100 * mean / viewers:.2f}% ± {100 * margin / viewers:.2f}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=60)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, closing(Cluster(Path(directory))) as cluster:
        api = API(cluster.start().servers[0].http_port)
        url = f"http://127.0.0.1:{api.port}"
        create_topics(cluster, 10_000)
        configs = {"write.caching": True, "retention.bytes": 1 << 28, "segment.bytes": 1 << 27}
        api.call("POST", "topics", {"name": "bench", "partitions": 3, "configs": configs})
        time.sleep(5)
        with chromium() as browser:
            time_pages(browser, url)
            pages = record_requests(browser, url)
        load = ["bench", "produce", "-b", cluster.servers[0].bootstrap, "--duration", "60m"]
        load += ["--record-size", "100", "--batch-bytes", "1024"]
        with subprocess.Popen([binary(), *load], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as producer:
            try:
                time.sleep(5)
                measure_loss(api, "control", [], options.rounds)
                for route, requests in pages.items():
                    measure_loss(api, f"/#/{route}", requests, options.rounds)
            finally:
                producer.terminate()


if __name__ == "__main__":
    main()
