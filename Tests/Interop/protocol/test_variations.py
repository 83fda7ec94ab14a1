"""Generated variations of valid requests have Kafka's recorded outcomes, or a listed difference."""

import importlib

import pytest

from Support.formats.share_wire import DIALOGUES

vary = importlib.import_module("vary")


@pytest.mark.parametrize("part", ["common", "rare"])
def test_variations_have_the_recorded_outcomes(make_broker, part):
    lines = (DIALOGUES / "broker.properties").read_text().splitlines()
    broker = make_broker(**dict(line.split("=", 1) for line in lines if not line.startswith("#")))
    common = ("repeated", vary.OTHER_CONNECTION)
    variations = [one for one in vary.all_variations() if one.label.endswith(common) == (part == "common")]
    expected, found = vary.read("kafka") | vary.read("needletail"), vary.perform(variations, broker.address)
    # On a busy machine, a pause can end before the broker has applied the change.
    early = [one for one in variations if found[one.name] != expected[one.name] and "sleep 0.5" in one.commands]
    found |= vary.perform(early, broker.address, pause=10)
    assert found and {name: (got, expected[name]) for name, got in found.items() if got != expected[name]} == {}
    broker.check_alive()


def test_kafka_is_recorded_for_every_variation_and_every_difference_has_a_reason():
    assert sorted(one.name for one in vary.all_variations()) == sorted(vary.read("kafka"))
    differences = vary.read("needletail")
    assert vary.unexplained(differences) == []
    assert [pattern for pattern, names in vary.explanations(differences).items() if not names] == []
