"""What the console costs: the time until a page is usable with many topics, and producers' throughput beside it.

Run it with the Python of .venv, and NEEDLETAIL set to a release binary.
"""

import argparse
import statistics
import subprocess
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

from broker import binary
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


def throughput_ratios(cluster: Cluster, browser: Browser, kind: str, rounds: int) -> list[float]:
    """Two seconds with a viewer against the two before and the two after, within one run of a producer."""
    port = cluster.servers[0].http_port
    load = ["bench", "produce", "-b", cluster.servers[0].bootstrap, "--create-topic", "--duration", "5m"]
    load += ["--record-size", "100", "--batch-bytes", "1024", "--topic-config", "write.caching=true"]
    starts = []
    with subprocess.Popen([binary(), *load], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as producer:
        try:
            time.sleep(3)
            for phase in range(2 * rounds + 1):
                with viewer(kind if phase % 2 else "none", browser, port):
                    starts.append(int(time.time()) + 1)
                    time.sleep(starts[-1] + 2 - time.time())
            time.sleep(1)
        finally:
            producer.terminate()
    points = {p["time"] // 1000: p["producedRecords"] for p in API(port).get("traffic", seconds=300)["points"]}
    counts = [points[start] + points[start + 1] for start in starts]
    return sorted(2 * counts[at] / (counts[at - 1] + counts[at + 1]) for at in range(1, len(counts), 2))


@contextmanager
def viewer(kind: str, browser: Browser, port: int) -> Iterator[None]:
    """`requests` sends what the overview sends, and stands for a browser on another machine."""
    done = threading.Event()

    def poll() -> None:
        while not done.wait(0.5):
            API(port).get("cluster")
            API(port).get("traffic", seconds=5)

    console = Console(browser, f"http://127.0.0.1:{port}") if kind == "browser" else None
    if console:
        console.open()
        time.sleep(1)
    elif kind == "requests":
        threading.Thread(target=poll).start()
    try:
        yield
    finally:
        done.set()
        if console:
            console.context.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=15)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, chromium() as browser:
        cluster = Cluster(Path(directory))
        try:
            cluster.start()
            url = f"http://127.0.0.1:{cluster.servers[0].http_port}"
            create_topics(cluster, 10_000)
            time.sleep(5)
            time_pages(browser, url)
            for kind in ("none", "browser"):
                with viewer(kind, browser, cluster.servers[0].http_port):
                    print(f"CPU of idle brokers, viewer {kind}: {100 * idle_cpu(cluster, 8):.1f} % of a core")
            for kind, rounds in (("requests", options.rounds), ("browser", max(1, options.rounds // 3))):
                ratios = throughput_ratios(cluster, browser, kind, rounds)
                median = statistics.median(ratios)
                print(f"throughput ratio, viewer {kind}: {median:.3f} ({ratios[0]:.3f} to {ratios[-1]:.3f})")
        finally:
            cluster.close()


if __name__ == "__main__":
    main()
