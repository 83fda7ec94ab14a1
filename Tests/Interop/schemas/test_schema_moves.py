"""A record keeps its meaning when it is mirrored or restored, or the command stops."""

import json

import pytest

from Support.broker import eventually
from Support.clients.librdkafka import Producer
from Support.clients.registry import avro, enable, framed, start
from Support.features.mirroring import RunningMirror, bounds, mirror
from Support.features.tiering import RETAINED, TIERED, properties, wait_restore_point

ORDER, SWAPPED = avro(price="int", count="int"), avro(count="int", price="int")
PROMOTE = ("promote", "orders", "--quiet-for", "2s")
FORCE = ("mirror", "promote", "--all", "--force")
DEMOTE = ("demote", "--all", "--truncate", "--quiet-for", "100ms")


@pytest.fixture
def site(new_cluster):
    def make(settings=None):
        cluster = new_cluster(1, settings)
        return cluster, start(cluster)[0]

    return make


def write_order(cluster, registry, subject="orders-value", config=None):
    cluster.create("orders", config=config)
    number = registry.register(subject, ORDER)
    cluster.write("orders", {0: [framed(number, bytes([100, 2]))]})
    return number


def has_its_meaning(cluster):
    return json.loads(cluster.tool("consume", "orders", "--decode", "value").splitlines()[0]) == {
        "price": 50,
        "count": 1,
    }


@pytest.mark.parametrize("subject", ["orders-value", "shop.Order"])
def test_the_registry_follows_the_first_topic_that_needs_it(site, subject):
    (source, theirs), (target, ours) = site(), site()
    write_order(source, theirs, subject)
    source.create("plain")
    mirror(source, target, "--topic", "plain", "--once")
    # A dry run reads no records, so it finds only the subjects that are named after the topic.
    if subject == "orders-value":
        assert "would create 2 topics" in mirror(source, target, "--topic", "orders", "--dry-run")
    assert "_schemas" not in target.topics()
    assert "_schemas is mirrored too" in mirror(source, target, "--topic", "orders", "--once")
    later = theirs.register(subject, SWAPPED)
    assert "stays a mirror" in mirror(source, target, *PROMOTE)
    assert ours.register(subject, SWAPPED) == later and has_its_meaning(target)
    # The target never learns of this one, but its records might have.
    lost = theirs.register("lost", avro("Lost"))
    target.tool("mirror", "promote", "--all", "--force")
    assert ours.register("new", avro("New")) > lost


def test_a_target_with_its_own_registry_gets_free_ids_and_refuses_taken_ones(site, tmp_path):
    (source, theirs), (target, ours) = site(), site()
    source.create("clash")
    assert theirs.register("clash-value", avro("A")) == ours.register("own", avro("B"))
    write_order(source, theirs)
    theirs.call("PUT", "config/orders-value", {"compatibility": "NONE"})
    assert "id 1 belongs to another schema" in mirror(source, target, "--exclude-topic", "_schemas", "--once", code=1)
    assert "clash" not in target.topics()
    mirror(source, target, "--topic", "orders", "--once")
    assert has_its_meaning(target) and ours.get("config/orders-value")["compatibilityLevel"] == "NONE"
    assert ours.register("next", avro("C")) > theirs.register("next", avro("D"))
    with RunningMirror(source, target, tmp_path, "--topic", "orders", "--interval", "2s") as running:
        running.wait_for(topics=1)
        source.write("orders", {0: [framed(theirs.register("orders-value", avro("A")))]})
        running.wait_for_error("belongs to another schema")
    assert "nothing was promoted" in mirror(source, target, *PROMOTE, code=1) and bounds(target, "orders") == (0, 1)
    mirror(source, target, *PROMOTE, "--no-schemas")


def test_a_demotion_keeps_the_schemas_that_only_the_old_cluster_has(site):
    (old, theirs), (new, ours) = site(), site()
    theirs.register("first", '"int"')
    mirror(old, new, "--once")
    mirror(old, new, "promote", "--all", "--quiet-for", "2s")
    write_order(old, theirs)
    current = ours.register("orders-value", SWAPPED)
    assert "subject 'orders-value'" in mirror(new, old, "demote", "--all", "--truncate", "--quiet-for", "100ms")
    mirror(new, old, "--once")
    assert theirs.get("subjects/orders-value/versions/latest")["id"] == current and has_its_meaning(old)
    assert "Dismiss a directory of _schemas" in old.tool("cluster", "status")
    (saved,) = old.servers[0].directory.glob("**/_schemas-*-truncated")
    assert "could replace newer schemas" in new.tool("log", "replay", saved, code=1)


def test_a_promotion_warns_of_a_registry_that_it_cannot_see(site):
    (source, _), (target, _) = site(), site()
    source.create("orders")
    source.write("orders", {0: [framed(7)]})
    mirror(source, target, "--once")
    assert "seem to have schema ids" in mirror(source, target, *PROMOTE)


def test_a_restored_topic_brings_its_schemas_or_stops(site, tmp_path):
    cluster, registry = site(properties(f"file://{tmp_path}/a") | RETAINED)
    write_order(cluster, registry, config=TIERED)
    wait_restore_point(cluster)
    other, theirs = site(properties(f"file://{tmp_path}/b"))
    theirs.register("own", SWAPPED)
    restore = ("topic", "restore", "orders", "--from", f"file://{tmp_path}/a")
    assert "id 1 belongs to another schema" in other.tool(*restore, code=1) and "orders" not in other.topics()
    other.tool(*restore, "--no-schemas")

    cluster.tool("topic", "delete", "orders")
    wait_restore_point(cluster)
    cluster.tool("schema", "delete", "orders-value", "--permanent", "--yes")
    current = registry.register("orders-value", SWAPPED)
    cluster.tool("topic", "restore", "orders")
    assert has_its_meaning(cluster) and registry.get("subjects/orders-value/versions/latest")["id"] == current

    cluster.tool("schema", "delete", "orders-value", "--permanent", "--yes")
    wait_restore_point(cluster)
    assert "the schema id 1" in other.tool(*restore, "--as", "orphans", code=1)

    cluster.tool("topic", "disable-tiering", "_schemas")
    wait_restore_point(cluster)
    assert "has no _schemas" in other.tool(*restore, "--as", "again", code=1)


def test_a_topic_goes_back_while_the_registry_has_not_moved(site):
    (old, theirs), (new, _) = site(), site()
    number = write_order(old, theirs)
    mirror(old, new, "--topic", "orders", "--once")
    new.tool("mirror", "promote", "orders", "--force")
    new.write("orders", {0: [framed(number, bytes(2))]})
    mirror(new, old, *DEMOTE)
    mirror(new, old, "--once")
    assert bounds(old, "orders") == (0, 2)


def test_a_failover_right_after_a_demotion_keeps_old_schemas_and_avoids_new_ids(site):
    (old, theirs), (new, ours) = site({"log.cleaner.backoff.ms": 50}), site()
    for level in "FULL", "NONE":
        theirs.call("PUT", "config", {"compatibility": level})
    write_order(old, theirs)
    old.tool("config", "set", "--topic", "_schemas", "max.compaction.lag.ms=100")
    eventually(lambda: len(old.values("_schemas")[0]) == 2, 30, what="compaction")
    mirror(old, new, "--once")
    new.tool(*FORCE)
    theirs.register("late", avro("Late"))
    uncopied = ours.register("new", avro("New"))
    mirror(new, old, *DEMOTE)
    assert "log replay" in old.tool(*FORCE)
    (common,) = old.servers[0].directory.glob("**/_schemas-0.0.*-truncated")
    old.tool("log", "replay", common, "--topic", "_schemas", "--allow-compacted")
    assert has_its_meaning(old) and theirs.register("next", avro("Next")) not in (2, uncopied)


def test_a_demotion_compares_the_schemas_of_separate_registries(site):
    (old, theirs), (new, ours) = site(), site()
    ours.register("own", SWAPPED)
    old.create("orders")
    mirror(old, new, "--once")
    new.tool(*FORCE)
    old.write("orders", {0: [framed(theirs.register("orders-value", ORDER), bytes(2))]})
    assert "id 1 belongs to another schema" in mirror(new, old, *DEMOTE, code=1)


@pytest.mark.parametrize("has_registry", [True, False])
def test_a_record_waits_for_the_first_schema_of_its_topic(site, tmp_path, has_registry):
    (source, theirs), (target, ours) = site(), site()
    ours.register("own", SWAPPED)
    if has_registry:
        theirs.call("PUT", "config", {"compatibility": "FULL"})
    source.create("orders")
    source.write("orders", {0: [b"plain"]})
    with RunningMirror(source, target, tmp_path, "--topic", "orders", "--interval", "1s") as running:
        running.wait_for(copiedRecords=1)
        source.write("orders", {0: [framed(theirs.register("orders-value", ORDER), bytes(2))]})
        running.wait_for_error("belongs to another schema")
    assert bounds(target, "orders") == (0, 1)


@pytest.mark.parametrize("has_registry", [True, False])
def test_a_record_waits_until_the_registry_is_mirrored(site, tmp_path, has_registry):
    (source, theirs), (target, _) = site(), site()
    if has_registry:
        theirs.register("other", '"int"')
    source.create("orders")
    with RunningMirror(source, target, tmp_path, "--topic", "orders", "--interval", "600s") as running:
        running.wait_for(topics=1)
        source.write("orders", {0: [framed(theirs.register("orders-value", ORDER), bytes([100, 2]))]})
        eventually(lambda: bounds(target, "orders") == (0, 1), 30)
    assert has_its_meaning(target)


def test_a_restored_registry_skips_the_ids_after_its_point(site, tmp_path):
    cluster, registry = site(properties(f"file://{tmp_path}/a") | RETAINED)
    registry.register("first", '"int"')
    wait_restore_point(cluster)
    cluster.tool("topic", "delete", "_schemas", "--force")
    cluster.tool("topic", "restore", "_schemas")
    assert registry.register("next", '"long"') > 10_000


@pytest.mark.parametrize(
    ("subject", "schema", "members"),
    [("orders-value", ORDER, {"metadata": {"tags": {"R.price": ["PII"]}}}), (":.shop:orders-value", SWAPPED, {})],
    ids=["contract", "context"],
)
def test_an_id_is_taken_if_consumers_would_get_another_schema(site, subject, schema, members):
    (source, theirs), (target, ours) = site(), site()
    source.create("orders")
    assert theirs.register(subject, schema, **members) == ours.register("orders-value", ORDER)
    assert "belongs to another schema" in mirror(source, target, "--topic", "orders", "--once", code=1)


def test_dead_letters_may_have_the_schemas_of_any_topic(site):
    (source, theirs), (target, ours) = site(), site()
    assert theirs.register("orders-value", ORDER) == ours.register("own", SWAPPED)
    source.create("dead", [[1]] * 4)
    payment = framed(theirs.register("payments-value", '"int"'), bytes(1))
    source.write("dead", {partition: [payment] for partition in range(4)})
    mirror(source, target, "--topic", "dead", "--once")
    assert ours.get("subjects/payments-value/versions/latest")["id"] == 2
    source.write("dead", {3: [framed(1, b"corrupt"), framed(1, bytes(2))]})
    assert "id 1 belongs to another schema" in mirror(source, target, "--topic", "dead", "--once", code=1)
    assert framed(1, bytes(2)) not in target.values("dead")[3]


def test_a_key_stops_at_an_id_that_only_the_target_has(site, tmp_path):
    source, _ = site(properties(f"file://{tmp_path}/a") | RETAINED)
    target, ours = site(properties(f"file://{tmp_path}/b"))
    source.create("orders", config=TIERED)
    producer = Producer(source.client_config({"compression.type": "lz4"}))
    producer.produce("orders", b"plain" * 100, framed(ours.register("own", SWAPPED), bytes(2)))
    assert producer.flush(30) == 0
    assert "the schema id 1" in mirror(source, target, "--once", code=1) and bounds(target, "orders") == (0, 0)
    wait_restore_point(source)
    restore = ("topic", "restore", "orders", "--as", "copy", "--from", f"file://{tmp_path}/a")
    assert "the schema id 1" in target.tool(*restore, code=1)
    ours.call("PUT", "mode", {"mode": "IMPORT"}, force="true")
    mirror(source, target, "--once")
    assert bounds(target, "orders") == (0, 1)


def test_binary_records_that_resemble_taken_ids_move(site):
    (source, theirs), (target, ours) = site(), site()
    assert theirs.register("orders-value", ORDER) == ours.register("own", SWAPPED)
    ours.register("more", ORDER)
    # The last three bytes of some of these numbers are valid payloads.
    values = [(high << 24 | low).to_bytes(8, "big") for high in range(300) for low in (0, 0x800101)]
    values += [framed(number, b"\xff" * 20) for number in (1, 2)]
    source.create("binary")
    source.write("binary", {0: values})
    mirror(source, target, "--topic", "binary", "--once")
    mirror(source, target, "promote", "binary", "--quiet-for", "2s")
    assert target.values("binary")[0] == values


def test_the_broker_skips_ids_once_after_each_promotion(site):
    (old, theirs), (new, ours) = site(), site()
    theirs.register("first", '"int"')
    mirror(old, new, "--once")
    new.tool(*FORCE, "--no-schemas")
    first = ours.register("a", avro("A"))
    assert first > 10_000 and ours.register("b", avro("B")) == first + 1
    mirror(new, old, *DEMOTE)
    mirror(new, old, "--once")
    old.tool(*FORCE)
    mirror(old, new, *DEMOTE)
    new.tool(*FORCE)
    assert ours.register("c", avro("C")) > first + 10_000


def test_a_failover_skips_ids_in_a_separate_registry(site):
    (source, _), (target, ours) = site(), site()
    ours.register("own", '"int"')
    source.create("orders")
    mirror(source, target, "--once")
    target.tool(*FORCE)
    assert ours.register("next", SWAPPED) > 10_000


def test_padded_and_corrupt_records_do_not_pass_as_binary_data(site):
    (source, theirs), (target, ours) = site(), site()
    assert theirs.register("shop.Order", ORDER) == ours.register("own", SWAPPED)
    for topic, payloads in {"padded": [bytes(10)], "corrupt": [b"bad"] + [bytes([200, 1, 2])] * 20}.items():
        source.create(topic)
        source.write(topic, {0: [framed(1, payload) for payload in payloads]})
        assert "id 1 belongs to another schema" in mirror(source, target, "--topic", topic, "--once", code=1)


def test_the_registry_may_move_before_its_topics(site):
    (source, theirs), (target, ours) = site(), site()
    theirs.register("first", '"int"')
    mirror(source, target, "--once")
    target.tool(*FORCE)
    write_order(source, ours)
    mirror(source, target, "--once")
    assert has_its_meaning(target)


def test_a_registry_on_one_broker_gets_the_schemas(site, new_cluster):
    (source, theirs), target = site(), new_cluster(3)
    enable(target.servers[2])
    target.start()
    write_order(source, theirs)
    mirror(source, target, "--exclude-topic", "_schemas", "--once")
    assert has_its_meaning(target)


def test_a_forced_promotion_copies_the_records_of_a_taken_id(site):
    (source, theirs), (target, ours) = site(), site()
    ours.register("own", SWAPPED)
    write_order(source, theirs, "shop.Order")
    mirror(source, target, "--topic", "orders", "--once", code=1)
    assert "the copy has stopped at an error" in target.tool("mirror", "status")
    mirror(source, target, *PROMOTE, "--force", "--dry-run")
    assert bounds(target, "orders") == (0, 0)
    assert "belongs to another schema" in mirror(source, target, *PROMOTE, "--force")
    assert bounds(target, "orders") == (0, 1)
    assert json.loads(target.tool("mirror", "status", "--json"))["faults"] == ["missing-schemas"]


def test_a_promotion_names_the_subjects_that_changed_after_their_copy(site):
    (source, theirs), (target, _) = site(), site()
    write_order(source, theirs)
    theirs.register("orders-value", SWAPPED)
    theirs.register("orders-key", '"int"')
    mirror(source, target, "--exclude-topic", "_schemas", "--once")
    theirs.call("DELETE", "subjects/orders-value/versions/2")
    mirror(source, target, "--exclude-topic", "_schemas", "--once")
    assert "topic orders: one of its subjects has other versions" in target.tool("mirror", "status")
    output = mirror(source, target, *PROMOTE)
    assert "[1] on the source, but [1, 2] on the target" in output and "orders-key" not in output


def test_a_topic_stops_until_the_target_has_the_guid_of_its_records(site):
    (source, theirs), (target, ours) = site(), site()
    source.create("orders")
    number = theirs.register("orders-value", ORDER)
    guid = bytes.fromhex(theirs.get(f"schemas/ids/{number}")["guid"].replace("-", ""))
    source.write("orders", {0: [b"\1" + guid + bytes([100, 2])]})
    ours.call("PUT", "mode", {"mode": "IMPORT"})
    ours.register("orders-value", json.dumps(json.loads(ORDER), indent=1), id=number)
    assert "another GUID" in mirror(source, target, "--topic", "orders", "--once", code=1)
    ours.register("orders-value", ORDER, id=500)
    mirror(source, target, "--topic", "orders", "--once")
    assert has_its_meaning(target)
