"""The smallest and largest accepted values of the numeric properties do not crash a broker."""

import json
import re
import socket
import sys
from collections.abc import Callable

import pytest

from Support.broker import ROOT, Broker, eventually, needletail
from Support.clients.clients import confluent_producer, create_topic
from Support.clients.commands import Commands

Values = dict[str, str]

TYPE_RANGES: dict[str, tuple[float, float]] = {
    "short": (-(2**15), 2**15 - 1),
    "int": (-(2**31), 2**31 - 1),
    "long": (-(2**63), 2**63 - 1),
    "double": (-sys.float_info.max, sys.float_info.max),
}

# With these, a broker may rightly refuse or delay requests, or delete records before they are read.
PREVENTS_SERVICE: dict[str, str] = {
    "smallest": r"connection|request\.max\.bytes|message\.(max|timestamp)|retention\.(ms|minutes|hours|bytes)"
    r"|^broker\.|^group\..*session|^offset\.metadata",
    "largest": r"free\.bytes|num\.partitions|replication\.factor|min\.(isr|insync)|num\.network\.threads"
    r"|^(broker|controller\.quorum|leader\.election)\.|^group\.(min\.session|initial)",
}


def extremes(section: str, end: str) -> Values:
    """Reads the manual's tables, which are generated from the declarations of the properties."""
    page = (ROOT / "docs/reference/configuration.md").read_text()
    tables = page.split(f"\n## {section}\n")[1].split("\n## ")[0]
    values: Values = {}
    for name, valid in re.findall(r"^\| `([^`]+)` \|[^|]*\| ([^|]+) \|", tables, re.MULTILINE):
        if match := re.fullmatch(r"(short|int|long|double)(?: ≥ (\S+))?", valid):
            low, high = TYPE_RANGES[match[1]]
            values[name] = str(high if end == "largest" else match[2] or low)
        elif match := re.fullmatch(r"(-?[\d.]+) to ([\d.]+)", valid):
            values[name] = match[2 if end == "largest" else 1]
    assert values, f"no numeric properties in {section}"
    return {name: value for name, value in values.items() if name not in ("node.id", "broker.id")}


def accepted(broker: Broker, values: Values) -> Values:
    """Leaves out the values that `config check` refuses in combination."""
    while True:
        overrides = [part for name, value in values.items() for part in ("--override", f"{name}={value}")]
        report = json.loads(needletail("config", "check", str(broker.write_properties()), "--json", *overrides).stdout)
        if report["valid"]:
            return values
        refused = values.keys() & re.findall(r"\w+(?:\.\w+)+", json.dumps(report["errors"]))
        assert refused, report["errors"]
        values = {name: value for name, value in values.items() if name not in refused}


def set_each(broker: Broker, values: Values, *target: str) -> None:
    """One request per value, because the broker's limits refuse some of them."""
    codes = [
        needletail("config", "set", *target, f"{name}={value}", "-b", broker.bootstrap).returncode
        for name, value in values.items()
    ]
    broker.check_alive()
    assert 0 in codes


def offer_records(broker: Broker, *topics: str) -> None:
    """The broker may refuse them."""
    producer = confluent_producer(broker.bootstrap, message_timeout_ms=2000)
    for topic in topics:
        producer.produce(topic, b"value", b"key")
    producer.flush(3)
    broker.check_alive()


def is_listening(broker: Broker) -> bool:
    broker.check_alive()
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex(broker.address) == 0


@pytest.mark.parametrize("end", ["smallest", "largest"])
def test_extreme_values_do_not_crash_a_broker(make_broker: Callable[..., Broker], end: str) -> None:
    broker = make_broker(started=False)
    cli = Commands(broker.bootstrap)
    values = accepted(broker, extremes("Broker properties", end))
    assert len(values) > 100
    serving = {name: value for name, value in values.items() if not re.search(PREVENTS_SERVICE[end], name)}
    broker.properties.update(accepted(broker, serving))
    broker.start()

    create_topic(broker.bootstrap, "plain")
    create_topic(broker.bootstrap, "expiring", retention_ms=1, segment_ms=1)
    create_topic(broker.bootstrap, "extreme", cleanup_policy="compact,delete")
    for topic in ("plain", "expiring", "extreme") * 2:
        cli.write(topic, {"key": "key", "value": "value"})
    assert len(cli.records("plain", "--group", "readers")) == 2
    if end == "smallest":
        first = broker.partition_directory("expiring") / f"{0:020}.log"
        eventually(lambda: not first.exists(), 30, what="retention to delete a segment")

    set_each(broker, extremes("Topic configs", end), "--topic", "extreme")
    set_each(broker, extremes("Group configs", end), "--group", "readers")
    offer_records(broker, "extreme")
    name = "log.cleaner.backoff.ms"
    cli("config", "set", "--cluster", f"{name}={values[name]}")
    described = json.loads(cli("config", "describe", "--cluster", "--json").stdout)["configs"]
    assert {entry["name"]: entry["value"] for entry in described}[name] == values[name]

    # Recover the same logs with all of the values.
    broker.check_alive()
    broker.kill()
    broker.properties.update(values)
    broker.launch()
    eventually(lambda: is_listening(broker), 30, what="the listener to open")
    offer_records(broker, "plain", "extreme", "new")
