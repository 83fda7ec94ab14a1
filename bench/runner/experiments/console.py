"""What the web console costs."""

import time
from contextlib import closing

from playwright.sync_api import Browser

from runner.experiment import experiment
from runner.machine import background
from runner.run import Run
from Support.clients.browser import Console, chromium

# The route, and text that shows that its data has arrived.
PAGES = {"": "Broker 3", "topics": "t-00001", "topics?search=t-0999": "t-09990", "topics/t-05000/partitions": "Leader"}
WATCHED_ROUTES = ["", "topics", "topics?sort=size", "topics/bench/partitions", "topics/bench/records?live=true"]


def time_page(browser: Browser, url: str, route: str) -> float:
    console, began = Console(browser, url), time.monotonic()
    with closing(console.context):
        console.open(route)
        shows = "text => document.querySelector('main')?.textContent.toLowerCase().includes(text)"
        console.page.wait_for_function(shows, arg=PAGES[route].lower())
        return time.monotonic() - began


@experiment(8)
def console(run: Run, rounds: int = 60) -> None:
    """Three brokers with 10,000 topics: the time until Chromium shows a page's data, and what an open page costs.
    CPU is the brokers', beside a producer of 1,000 records/s. Each page stays open for one second per round.
    """
    target = run.start(3, in_memory=True)
    url, seconds = target.server.http, run.pick(rounds, 0.1)
    for first in run.cases(*range(0, 10_000, 1000)):
        names = " ".join(f"t-{first + number:05}" for number in range(run.pick(1000, 2)))
        target.tool(f"topic create {names} --partitions=1 --replication-factor=1")
    target.create("bench", 3)
    load = f"bench produce --duration=600m --record-size=100 --rate={run.pick(1000, 50)}"
    time.sleep(run.pick(5, 0))
    with chromium() as browser:
        for route in run.cases(*list(PAGES) * 5):
            run.table.add(f"`/#/{route}`", {"load, s": time_page(browser, url, route)})
        run.enter_context(background(*target.command(load)))
        run.table.add("no page", {"CPU, % of a core": target.cpu_percent(time.sleep, seconds)})
        for route in run.cases(*WATCHED_ROUTES):
            viewer = Console(browser, url)
            with closing(viewer.context):
                viewer.open(route)
                cpu = target.cpu_percent(viewer.page.wait_for_timeout, 1000 * seconds)
            run.table.add(f"`/#/{route}`", {"CPU, % of a core": cpu})
