"""Whether Needletail answers as Kafka does, request by request: a test for each section of Tests/Dialogues.

What is not served yet stands in not-served.txt there, and fails here as soon as it passes.
"""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from Support.broker import Broker, free_port
from Support.ensemble import Ensemble, is_reference

DIALOGUES = Path(__file__).resolve().parents[2] / "Dialogues"
sys.path.insert(0, str(DIALOGUES))
import dialogue  # noqa: E402

pytestmark = pytest.mark.skipif(is_reference(), reason="ZooKeeper does not speak Kafka's protocol")
# Here error messages have Kafka's words, too.
WORDED = {"cluster", "configs", "limits", "topics"}
# Of several brokers; the others are for one.
CLUSTERED = "replication"


def read_not_served() -> dict[str, str]:
    """What is missing, by the names of the sections that wait for it."""
    missing, found = "", {}
    for line in (DIALOGUES / "not-served.txt").read_text().splitlines():
        if line.startswith("## "):
            missing = line.removeprefix("## ")
        elif line and not line.startswith("#"):
            found[line] = missing
    return found


FILES = sorted(file for file in DIALOGUES.glob("*.txt") if file.stem != "not-served")
SECTIONS = [section for file in FILES for section in dialogue.read_sections(file)[1]]
NOT_SERVED = read_not_served()


def properties() -> dict[str, str]:
    lines = (DIALOGUES / "broker.properties").read_text().splitlines()
    return dict(line.split("=", 1) for line in lines if line and not line.startswith("#"))


def start_broker(directory: Path) -> Broker:
    """With a listener for the quorum, as every Kafka has one."""
    broker = Broker(directory, properties())
    broker.properties["listeners"] += f",CONTROLLER://127.0.0.1:{free_port()}"
    broker.properties["controller.listener.names"] = "CONTROLLER"
    return broker.start()


def start_cluster(directory: Path) -> Ensemble:
    ensemble = Ensemble(directory, 3, properties={
        "default.replication.factor": 3, "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"})
    for server in ensemble.servers:
        server.properties["broker.rack"] = f"rack{server.number}"
    return ensemble.start()


@pytest.fixture(scope="module")
def outcomes(request, tmp_path_factory):
    """What comes of each section that this run tests, as futures: several are asked at a time."""
    sections = [item.callspec.params["section"] for item in request.session.items
                if item.module is request.module and hasattr(item, "callspec")]
    messages, addresses, running = dialogue.read_messages(), {}, []
    if any(section.file.stem != CLUSTERED for section in sections):
        running.append(start_broker(tmp_path_factory.mktemp("dialogues")))
        addresses[False] = running[-1].address
    if any(section.file.stem == CLUSTERED for section in sections):
        running.append(start_cluster(tmp_path_factory.mktemp("dialogues")))
        addresses[True] = running[-1].servers[0].address
    for address in addresses.values():
        dialogue.wake_up(messages, address)

    def ask(section: dialogue.Section) -> list[list[str]]:
        address = addresses[section.file.stem == CLUSTERED]
        if section.name in NOT_SERVED:  # The first difference will do, and is not waited for long.
            return dialogue.perform(section, messages, address, 3, section.file.stem in WORDED, whole=False)
        return dialogue.perform(section, messages, address)

    with ThreadPoolExecutor(4) as pool:
        yield {section.name: pool.submit(ask, section) for section in sections}
    for server in running:
        server.check_alive()
        server.close() if isinstance(server, Ensemble) else server.kill()


@pytest.mark.parametrize("section", SECTIONS, ids=lambda section: section.name)
def test_answers_as_kafka_does(section, outcomes):
    wrong = dialogue.difference(section, outcomes[section.name].result(), section.file.stem in WORDED)
    missing = NOT_SERVED.get(section.name)
    if wrong and missing is None:
        pytest.fail(wrong, pytrace=False)
    if not wrong and missing is not None:
        pytest.fail(f"it passes now: take it out of not-served.txt, where it waits for '{missing}'", pytrace=False)


def test_what_is_not_served_is_known():
    assert not NOT_SERVED.keys() - {section.name for section in SECTIONS}
