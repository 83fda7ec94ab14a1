"""Fixtures: a broker that many tests share, brokers of one's own, topics with names never used before."""

import gc
import itertools
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest
from kafka.admin import KafkaAdminClient

from Support.broker import ROOT, Broker, binary
from Support.clients.librdkafka import AdminClient
from Support.cluster import STEADY_ROLES, Cluster
from Support.deadlines import scaled
from Support.clients.coordination import client, connected, stopped
from Support.ensemble import SUPER_DIGEST, Ensemble, is_reference
from Support.releases.stored_data import RECORDED_PORTS
from Support.selection import markers_of

_numbers = itertools.count(1)
_live: list[Broker] = []
_shared: list = []
_ensembles: list[Ensemble] = []


# Seconds that a test may take, and its setup and its teardown too.
TEST_SECONDS = int(scaled(240))
# The campaign of failures may be asked to go on for longer.
TEST_SECONDS += int(float(os.environ.get("REPLICATION_SECONDS", 0)))


def pytest_sessionstart(session):
    # nohup ignores SIGHUP, and a script's `&` ignores SIGINT. Child processes would inherit that, but not a handler.
    for number in signal.SIGHUP, signal.SIGINT:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    if session.config.option.collectonly:
        return
    if not is_reference() and not os.access(binary(), os.X_OK):
        pytest.exit(f"no program at {binary()}: build it, or set NEEDLETAIL=$PWD/.build/debug/needletail", returncode=4)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test shows what its brokers logged."""
    outcome = yield
    report = outcome.get_result()
    if report.failed and call.when == "call":
        for broker in _live:
            if broker in _shared and "broker" not in item.fixturenames:
                continue
            state = "running" if broker.is_alive() else "not running"
            report.sections.append((f"broker {broker.directory.name} ({state})", broker.tail()))
        for ensemble in _ensembles:
            if ensemble in _shared and not {"coordination", "coordination_trio"} & set(item.fixturenames):
                continue
            report.sections.append(("coordination servers", ensemble.tail()))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item):
    """A test that hangs fails instead, with its stack."""
    def ring(*_):
        raise TimeoutError(f"still running after {TEST_SECONDS} s")
    signal.signal(signal.SIGALRM, ring)
    signal.alarm(TEST_SECONDS)
    yield
    signal.alarm(0)


pytest_runtest_setup = pytest_runtest_teardown = pytest_runtest_call


@pytest.fixture(scope="module", autouse=True)
def _steady_roles(request):
    """On a busy machine, a starved broker would lose its leaderships in the middle of a test."""
    Ensemble.defaults = {} if "failure_detection" in markers_of(request.node.nodeid) else STEADY_ROLES


@pytest.fixture(scope="module", autouse=True)
def _collect_clients():
    """A client in a reference cycle would keep reconnecting to a port that a later test may use."""
    yield
    gc.collect()


@pytest.fixture(scope="session")
def _session_broker():
    directory = Path(tempfile.mkdtemp(prefix="needletail-interop-"))
    broker = Broker(directory)
    _live.append(broker)
    _shared.append(broker)
    broker.start()
    yield broker
    broker.kill()
    shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture
def broker(_session_broker):
    """The shared one, for tests that do it no harm. If a test did kill it, the next gets it restarted."""
    if not _session_broker.is_alive():
        _session_broker.kill()
        _session_broker.start()
    yield _session_broker
    _session_broker.check_alive()


@pytest.fixture
def make_broker(tmp_path):
    """Brokers of the test's own: `make_broker(**{"log.segment.bytes": 1048576})`. Killed at the end."""
    made = []

    def make(started: bool = True, log_dirs: list | None = None, **overrides) -> Broker:
        broker = Broker(tmp_path / f"broker{len(made) + 1}", overrides, log_dirs)
        made.append(broker)
        _live.append(broker)
        return broker.start() if started else broker

    yield make
    for broker in made:
        broker.kill()
        _live.remove(broker)
        shutil.rmtree(broker.directory, ignore_errors=True)


# Everything switched on.
_GENEROUS = {
    "extendedTypesEnabled": "true", "DigestAuthenticationProvider.superDigest": SUPER_DIGEST, "maxClientCnxns": 0, "enforceQuota": "true",
}


def _shared_ensemble(count: int):
    directory = Path(tempfile.mkdtemp(prefix="needletail-interop-"))
    ensemble = Ensemble(directory, count, **_GENEROUS)
    _ensembles.append(ensemble)
    _shared.append(ensemble)
    ensemble.start()
    yield ensemble
    ensemble.close()
    _ensembles.remove(ensemble)
    shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture(scope="session")
def _session_coordination():
    yield from _shared_ensemble(1)


@pytest.fixture(scope="module")
def _module_trio():
    yield from _shared_ensemble(3)


@pytest.fixture
def coordination(_session_coordination):
    """One coordination server that tests share; restarted if a test did kill it."""
    if not _session_coordination.servers[0].is_alive():
        _session_coordination.close()
        _session_coordination.start()
    yield _session_coordination
    _session_coordination.check_alive()


@pytest.fixture
def coordination_trio(_module_trio):
    """Three servers that the tests of a module share, and do no harm."""
    _module_trio.leader()
    yield _module_trio
    _module_trio.check_alive()


@pytest.fixture
def make_ensemble(tmp_path):
    """Coordination servers of the test's own: `make_ensemble(3, tickTime=200)`. Killed at the end."""
    made = []

    def make(count: int = 1, started: bool = True, **options) -> Ensemble:
        ensemble = Ensemble(tmp_path / f"ensemble{len(made) + 1}", count, **options)
        made.append(ensemble)
        _ensembles.append(ensemble)
        return ensemble.start() if started else ensemble

    yield make
    for ensemble in made:
        ensemble.close()
        _ensembles.remove(ensemble)
        shutil.rmtree(ensemble.directory, ignore_errors=True)


@pytest.fixture
def new_cluster(tmp_path):
    """Clusters for operator procedures, not yet started: `new_cluster(properties={...}).start()`. Killed at the end."""
    if is_reference():
        pytest.skip("ZooKeeper has no brokers")
    made = []

    def make(count: int = 3, properties: dict | None = None) -> Cluster:
        made.append(Cluster(tmp_path / f"cluster{len(made) + 1}", count, properties))
        _ensembles.append(made[-1])
        return made[-1]

    yield make
    for cluster in made:
        cluster.close()
        _ensembles.remove(cluster)
        for server in cluster.servers:
            server.wipe()


@pytest.fixture
def chroot(request) -> str:
    """A path never used before, for a test's own znodes; not created."""
    return f"/{request.node.originalname.removeprefix('test_')[:50]}-{os.getpid()}-{next(_numbers)}"


@pytest.fixture
def make_kazoo(coordination, chroot):
    """kazoo clients of the shared server, below a path of the test's own, connected: `make_kazoo(timeout=2.0)`."""
    with client(coordination.hosts) as maker:
        maker.create(chroot)
    made = []

    def make(**options):
        one = connected(coordination.hosts + chroot, **options)
        made.append(one)
        return one

    yield make
    for one in made:
        stopped(one)


@pytest.fixture
def znodes(make_kazoo):
    """One such client."""
    return make_kazoo()


@pytest.fixture
def topic(request) -> str:
    """A name never used before; the topic itself is not created."""
    return f"{request.node.originalname.removeprefix('test_')[:60]}-{next(_numbers)}"


@pytest.fixture
def confluent(broker):
    return AdminClient({"bootstrap.servers": broker.bootstrap})


@pytest.fixture
def python(broker):
    client = KafkaAdminClient(bootstrap_servers=broker.bootstrap)
    yield client
    client.close()


@pytest.fixture(scope="session")
def streams() -> Path:
    """An interpreter with the stream processors: made here where `Tests/run` has not done it."""
    environment = ROOT / ".venv-streams"
    if not (environment / "installed").exists():
        subprocess.run([sys.executable, "-m", "venv", environment], check=True)
        subprocess.run([environment / "bin/pip", "install", "-q", "-r", ROOT / "Tests/Interop/requirements-streams.txt"], check=True)
        (environment / "installed").touch()
    return environment / "bin/python"


@pytest.fixture
def closed_recorded_ports():
    """Binds the archives' former addresses without listening, which fails if another program serves there."""
    with ExitStack() as stack:
        for port in RECORDED_PORTS:
            holder = stack.enter_context(socket.socket())
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind(("127.0.0.1", port))
        yield
