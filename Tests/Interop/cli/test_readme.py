"""Runs every command of docs/start/getting-started.md, and the README's produce and consume, as they are written.

Only ports and directories are substituted. A section or a command that no test runs is a failure.
"""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sysconfig
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import mkdtemp

import pytest

from Support.broker import READY, ROOT, binary, eventually
from Support.clients.librdkafka import AdminClient
from Support.ports import free_port

GUIDE = (ROOT / "docs/start/getting-started.md").read_text()
TIMEOUT = 220  # The examples run side by side, and loading the flights alone takes a CPU minute on a slow machine.
EXAMPLES = {}


def parse(markdown):
    """The commands under each heading. A Python block becomes one command, and a ready line is sample output."""
    sections, heading = {}, ""
    lines = iter(markdown.splitlines())
    for line in lines:
        if line.startswith("#"):
            heading = line.lstrip("# ")
        elif line.startswith("```"):
            block = list(iter(lines.__next__, "```"))
            if line == "```python":
                block = [".venv/bin/python -c " + shlex.quote("\n".join(block))]
            elif line == "```text" and all(map(READY.match, block)):
                continue
            else:
                assert line == "```sh", f"cannot run the {line} block under '{heading}'"
            sections.setdefault(heading, []).extend(filter(None, block))
        else:
            assert not re.match(r" {4}|\t|.*(```|~~~)", line), f"cannot run the block under '{heading}': {line}"
    return sections


class Terminal:
    """One command in its own process group."""

    def __init__(self, script, directory, environment):
        self.script = script
        self.files = Path(mkdtemp(dir=directory))
        with open(self.files / "out", "w") as out, open(self.files / "err", "w") as err:
            self.process = subprocess.Popen(
                ["bash", "-e", "-o", "pipefail", "-c", script], cwd=directory, env=environment,
                stdin=subprocess.DEVNULL, stdout=out, stderr=err, start_new_session=True)

    def lines(self):
        return (self.files / "out").read_text().split("\n")[:-1]

    def wait_for(self, text, count=1):
        def printed():
            assert self.process.poll() is None, f"exited early: {self.script}"
            found = [line for line in self.lines() if text in line]
            return len(found) >= count and found
        return eventually(printed, TIMEOUT, what=f"'{text}' from {self.script}")

    def finish(self):
        assert self.process.wait(TIMEOUT) == 0, self.script
        return self.lines()

    def stop(self, number=signal.SIGKILL):
        if self.process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(self.process.pid, number)
            self.process.wait(TIMEOUT)


class Section:
    """The commands of one section, which a test must take in order and to the end."""

    def __init__(self, commands, directory, server=None, prelude=""):
        self.commands, self.directory, self.server, self.prelude = list(commands), directory, server, prelude
        self.addresses = next(one for one in ready_lines(server) if one["id"] == "1") if server else {}
        self.terminals = []

    def __enter__(self):
        return self

    def __exit__(self, _type, failure, _traceback):
        for terminal in self.terminals:
            terminal.stop()
        if failure:
            for terminal in filter(None, [self.server, *self.terminals]):
                errors = (terminal.files / "err").read_text()[-3000:]
                failure.add_note("\n".join([terminal.script, *terminal.lines()[-10:], errors]))
        else:
            assert not self.commands, f"no test runs {self.commands}"

    def take(self, expected):
        command = self.commands.pop(0)
        assert expected in command, f"no test runs {command}"
        return command

    def start(self, command):
        # The new virtual environment finds its packages in this one's directory, so pip downloads nothing.
        environment = os.environ | {"PYTHONPATH": sysconfig.get_path("purelib"), "PIP_NO_INDEX": "1"}
        command = command.replace("/tmp/", "./")
        if self.server:
            environment["NEEDLETAIL_BOOTSTRAP"] = self.addresses["kafka"]
            command = command.replace("127.0.0.1:2181", self.addresses["zookeeper"])
            command = command.replace("127.0.0.1:9092", self.addresses["kafka"])
        self.terminals.append(Terminal(f"{self.prelude}\n{command}", self.directory, environment))
        return self.terminals[-1]

    def run(self, expected):
        return self.start(self.take(expected)).finish()

    def admin(self):
        return AdminClient({"bootstrap.servers": self.addresses["kafka"], "log_level": 0})


def ready_lines(server):
    return [dict(re.findall(r"(\w+)=(\S+)", line)) for line in server.lines() if READY.match(line)]


def guide_section(heading, directory, server=None):
    sections = parse(GUIDE)
    return Section(sections[heading], directory, server, prelude=sections["Set up"][0])


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    """A stand-in for the root of the repository after the build."""
    directory = tmp_path_factory.mktemp("checkout")
    (directory / "docs").symlink_to(ROOT / "docs")
    (directory / ".build-release/release").mkdir(parents=True)
    (directory / ".build-release/release/needletail").symlink_to(Path(binary()).resolve())
    yield directory
    shutil.rmtree(directory, ignore_errors=True)


@contextmanager
def dev(heading, checkout, ports, brokers):
    with guide_section(heading, checkout) as section:
        server = section.start(section.take("needletail dev").replace(" dev", f" dev {ports}", 1))
        for line in server.wait_for("needletail ready", brokers):
            assert re.sub(r"\d+", "N", line) == re.sub(r"\d+", "N", READY.search(GUIDE)[0])
        yield server


@pytest.fixture(scope="module")
def dev_broker(checkout):
    ports = f"--port {free_port()} --http-port {free_port()} --zookeeper-port {free_port()}"
    with dev("Start a broker", checkout, ports, brokers=1) as server:
        assert (checkout / "needletail-data/meta.properties").exists()
        yield server


@pytest.fixture(scope="module")
def dev_cluster(checkout):
    with dev("Start a cluster", checkout, "--port 0", brokers=3) as server:
        yield server


def example(heading, on_cluster=False):
    def register(check):
        EXAMPLES[heading] = (check, on_cluster)
        return check
    return register


@example("Produce and consume")
def produce_and_consume(section):
    section.run("produce numbers")
    assert section.run("--from -3") == ["998", "999", "1000"]
    records = map(json.loads, section.run("--format json"))
    assert [(record["offset"], record["value"]) for record in records] == [(0, "1"), (1, "2")]
    assert section.run("kcat") == ["1000"]


@example("Run a task queue")
def task_queue(section):
    section.run("queue create")
    section.run("--delay")
    section.run("produce emails")
    assert sorted(section.run("queue work")) == ["sent to alice@example.com", "sent to bob@example.com"]


@example("Share work in a consumer group")
def consumer_group(section):
    section.run("topic create")
    command = section.take("--group workers")
    workers = [section.start(command) for _ in range(4)]
    admin = section.admin()

    def balanced_members():
        future = admin.describe_consumer_groups(["workers"])["workers"]
        members = [] if future.exception() else future.result().members
        return [len(member.assignment.topic_partitions) for member in members] == [2] * 4 and members

    def done():
        return [int(line) for worker in workers for line in worker.lines()]

    members = eventually(balanced_members, TIMEOUT, what="two partitions for each worker")
    section.run("produce tasks")
    eventually(lambda: len(done()) >= 100_000, TIMEOUT, what="all tasks")
    assert sorted(done()) == list(range(1, 100_001))
    description = "\n".join(section.run("group describe"))
    assert all(member.member_id in description for member in members)
    for worker in workers:
        worker.stop(signal.SIGINT)

    worker = section.start(section.take("store_offsets"))
    section.run("produce tasks")
    assert sorted(worker.wait_for("done:", 10)) == [f"done: {task}" for task in range(100_001, 100_011)]


@example("Process records exactly once")
def exactly_once(section):
    assert ", 0 totals are wrong" in section.run("totals.py")[-1]
    assert any("-totals-" in line for line in section.run("transaction list"))


@example("Load a real data set")
def real_data(section):
    assert sum("336,776 flights" in line and "once, in order" in line for line in section.run("flights.py")) == 2


@example("Survive a broker failure", on_cluster=True)
def broker_failure(section):
    section.run("topic create")
    consumer = section.start(section.take("consume orders"))
    section.start(section.take("produce orders"))
    describe = section.take("topic describe")

    def is_fully_replicated():
        rows = section.start(describe).finish()
        return sum(len(re.findall(r"\b\d,\d,\d\b", row)) == 2 for row in rows) == 6

    consumer.wait_for("10")
    eventually(is_fully_replicated, TIMEOUT, every=0.2, what="three replicas in each ISR")
    os.kill(int(section.addresses["pid"]), signal.SIGKILL)
    section.server.wait_for("needletail ready", 4)
    eventually(is_fully_replicated, TIMEOUT, every=0.2, what="the broker back in each ISR")
    wanted = set(range(1, max(map(int, consumer.lines())) + 30))
    eventually(lambda: wanted <= set(map(int, consumer.lines())), TIMEOUT, what="every number")
    numbers = consumer.lines()
    assert len(numbers) == len(set(numbers))


@example("Elect a master through ZooKeeper", on_cluster=True)
def master_election(section):
    watch = section.start(section.take("znode watch"))
    first = section.start(section.take("--data 10.0.0.1"))
    first.wait_for("working")
    watch.wait_for("NodeCreated /app/master 10.0.0.1")
    second = section.start(section.take("--data 10.0.0.2"))
    first.stop(signal.SIGINT)
    second.wait_for("working")
    watch.wait_for("NodeCreated /app/master 10.0.0.2")


@pytest.fixture(scope="module")
def outcomes(checkout, dev_broker, dev_cluster):
    """Overlaps the examples, which mostly wait. Those on the cluster take turns, because one kills a broker."""
    with guide_section("Set up", checkout) as section:
        section.run("export PATH")
        section.run("pip install")

    def run(heading, check, on_cluster):
        with guide_section(heading, checkout, dev_cluster if on_cluster else dev_broker) as section:
            check(section)

    with ThreadPoolExecutor(len(EXAMPLES)) as parallel, ThreadPoolExecutor(1) as serial:
        yield {
            heading: (serial if on_cluster else parallel).submit(run, heading, check, on_cluster)
            for heading, (check, on_cluster) in EXAMPLES.items()
        }


@pytest.mark.parametrize("heading", EXAMPLES)
def test_getting_started(heading, outcomes):
    outcomes[heading].result()


def test_the_readme_consumes_what_it_produces(checkout, dev_broker):
    export, *commands = parse((ROOT / "README.md").read_text())["Produce and consume"]
    with Section(commands, checkout, dev_broker, prelude=export) as section:
        section.run("needletail produce")
        assert section.run("needletail consume") == ["hello"]


def test_every_section_with_commands_has_a_test():
    assert set(parse(GUIDE)) == {"Set up", "Start a broker", "Start a cluster", *EXAMPLES}


@pytest.mark.parametrize("block", ["```bash\ntrue\n```", "```text\ntrue\n```", "    true", "```sh\ntrue\n```"])
def test_a_block_that_is_not_run_fails(block, tmp_path):
    with pytest.raises(AssertionError, match="cannot run|no test runs"), Section(parse(block)[""], tmp_path):
        pass
