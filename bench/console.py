"""What the console costs: the time until a page is usable with many topics, and producers' throughput beside it.

Run it with the Python of .venv, and NEEDLETAIL set to a release binary.
"""

import argparse
import json
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "Tests/Interop"))

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from playwright.sync_api import Browser

from browser import Console, chromium
from cluster import Cluster
from http_api import API

# The route, and text that shows that its data has arrived.
PAGES = {"": "Broker 3", "topics": "t-00001", "topics?search=t-0999": "t-09990", "topics/t-05000/partitions": "Leader"}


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


def broker_cpu_seconds(cluster: Cluster) -> float:
    tasks = [task for server in cluster.running for task in Path(f"/proc/{server.pid}").glob("stat")]
    return sum(sum(map(int, task.read_text().rsplit(")", 1)[1].split()[11:13])) for task in tasks) / 100


def idle_cpu(cluster: Cluster, seconds: float) -> float:
    before = broker_cpu_seconds(cluster)
    time.sleep(seconds)
    return (broker_cpu_seconds(cluster) - before) / seconds


def produce(cluster: Cluster, seconds: int, result: Path) -> float:
    cluster.tool("bench", "produce", "--create-topic", "--duration", f"{seconds}s", "--warmup", "1s", "--json", result)
    return float(json.loads(result.read_text())["recordsPerSecond"])


@contextmanager
def viewer(kind: str, browser: Browser, port: int) -> Iterator[None]:
    """`requests` sends what the overview sends, and stands for a browser on another machine."""
    console, done = Console(browser, f"http://127.0.0.1:{port}"), threading.Event()

    def poll() -> None:
        while not done.wait(0.5):
            API(port).get("cluster")
            API(port).get("traffic", seconds=5)

    if kind == "browser":
        console.open()
    elif kind == "requests":
        threading.Thread(target=poll).start()
    try:
        time.sleep(1)
        yield
    finally:
        done.set()
        console.context.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--seconds", type=int, default=4)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, chromium() as browser:
        cluster = Cluster(Path(directory))
        try:
            cluster.start()
            url = f"http://127.0.0.1:{cluster.servers[0].http_port}"
            create_topics(cluster, 10_000)
            time.sleep(5)
            time_pages(browser, url)
            kinds = ["none", "requests", "browser"]
            rates: dict[str, list[float]] = {kind: [] for kind in kinds}
            for kind in ("none", "browser"):
                with viewer(kind, browser, cluster.servers[0].http_port):
                    print(f"CPU of idle brokers, viewer {kind}: {100 * idle_cpu(cluster, 8):.1f} % of a core")
            for round_ in range(options.rounds):
                for kind in kinds[round_ % 3 :] + kinds[: round_ % 3]:
                    with viewer(kind, browser, cluster.servers[0].http_port):
                        rates[kind].append(produce(cluster, options.seconds, Path(directory) / "result.json"))
            for kind in kinds[1:]:
                ratios = sorted(rate / base for rate, base in zip(rates[kind], rates["none"], strict=True))
                median = statistics.median(ratios)
                print(f"throughput ratio, viewer {kind}: {median:.3f} ({ratios[0]:.3f} to {ratios[-1]:.3f})")
        finally:
            cluster.close()


if __name__ == "__main__":
    main()
