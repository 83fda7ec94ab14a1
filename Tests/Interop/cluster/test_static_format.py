"""Each node is formatted by itself from `controller.quorum.voters` and the cluster id, as with kafka-storage.sh."""

import pytest

from Support.broker import eventually, needletail
from Support.cluster import SHORT_WAITS, Cluster, logged, random_id
from Support.faults import volumes
from Support.features.runbooks import wait_for_full_health
from Support.models.contents import Contents


def format_alone(server, *options):
    return needletail("format", server.write_properties(), *options)


def format_each(cluster, *servers):
    for server in servers:
        done = format_alone(server, "--cluster-id", cluster.id, "--ignore-formatted")
        assert done.returncode == 0, done.stderr
    cluster.formatted = True


def test_a_wiped_voter_that_is_formatted_again_costs_nothing(new_cluster):
    cluster = new_cluster(properties=SHORT_WAITS)
    format_each(cluster, *cluster.servers)
    contents = Contents(cluster.start())
    complete, lagging, wiped = cluster.servers
    lagging.kill()
    cluster.wait_in_sync()
    contents.add_round()
    cluster.crash()
    wiped.wipe()
    format_each(cluster, *cluster.servers)

    # These two are a majority, and neither has the last round.
    warnings = len(logged(lagging, "Waiting for a quorum"))
    for server in (lagging, wiped):
        server.launch()
    eventually(lambda: len(logged(lagging, "Waiting for a quorum")) > warnings, 30, what="a failed election")
    complete.launch()
    for server in cluster.servers:
        server.wait_ready(60)
    contents.check()
    wait_for_full_health(cluster)
    assert cluster.voters() == {server.number: volumes.directory_id(server) for server in cluster.servers}


def test_the_directory_id_of_a_static_voter_never_changes(tmp_path):
    server = Cluster(tmp_path).servers[1]
    done = needletail("format", "-c", server.write_properties(), "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-g")
    assert done.returncode == 0, done.stderr
    assert volumes.directory_id(server) == "dgkhffU1ijuzLQM2Z54jSw"


def test_an_added_directory_takes_the_cluster_id_of_the_first(tmp_path):
    server, cluster_id, added = Cluster(tmp_path).servers[0], random_id(), tmp_path / "added"
    assert format_alone(server, "--cluster-id", cluster_id).returncode == 0
    directories = f"log.dirs={server.log_dirs[0]},{added}"
    done = format_alone(server, "--ignore-formatted", "--override", directories)
    assert done.returncode == 0, done.stderr
    assert cluster_id in (added / "meta.properties").read_text()


def test_a_node_outside_the_voters_gets_a_directory_id_of_its_own(tmp_path):
    cluster_id, ids = random_id(), set()
    server = Cluster(tmp_path).servers[0]
    for roles in ("broker", "broker,controller"):
        server.properties |= {"node.id": "7", "process.roles": roles}
        done = format_alone(server, "--cluster-id", cluster_id)
        assert done.returncode == 0 and "discovers the voters" in done.stdout, done.stderr
        ids.add(volumes.directory_id(server))
        server.wipe()
    assert len(ids) == 2


@pytest.mark.parametrize(
    ("properties", "options", "message"),
    [
        ({}, [], "Pass the same --cluster-id on every node"),
        ({}, ["--standalone"], "controller.quorum.voters lists other voters"),
        ({"process.roles": "broker"}, ["--cluster-id=c"], "process.roles lacks the controller role"),
        (
            {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": "127.0.0.1:1"},
            ["--cluster-id=c"],
            "the initial voters are unknown",
        ),
    ],
)
def test_an_ambiguous_format_is_refused_and_writes_nothing(tmp_path, properties, options, message):
    server = Cluster(tmp_path).servers[0]
    server.properties |= properties
    done = format_alone(server, *options)
    assert done.returncode == 1 and message in done.stderr, done.stderr
    assert not server.log_dirs[0].exists()


def test_standalone_cannot_be_repeated_by_a_start_script(new_cluster):
    cluster = new_cluster()
    server = cluster.servers[0]
    server.properties.pop("controller.quorum.voters", None)
    server.properties["controller.quorum.bootstrap.servers"] = ",".join(
        f"{s.host}:{s.quorum_port}" for s in cluster.servers
    )
    done = format_alone(server, "--cluster-id", cluster.id, "--standalone", "--ignore-formatted")
    assert done.returncode == 1 and "a second cluster" in done.stderr
    assert format_alone(server, "--cluster-id", cluster.id, "--standalone").returncode == 0
