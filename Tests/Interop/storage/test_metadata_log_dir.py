"""`metadata.log.dir` takes the metadata log, and no change of it makes a node start with an empty one."""

import shutil

from kafka.admin import KafkaAdminClient

from Support.broker import eventually, needletail
from Support.clients.coordination import client
from Support.cluster import logged, refused_start
from Support.faults import volumes

LOG = "__cluster_metadata-0"
RECORDS = {0: [b"a", b"b"]}


def separate(server):
    directory = server.directory / "metadata"
    server.properties["metadata.log.dir"] = str(directory)
    return directory


def test_a_separate_directory_holds_the_metadata_log_and_no_partition(new_cluster):
    cluster = new_cluster(1)
    (server,) = cluster.servers
    metadata, data = separate(server), server.log_dirs[0]
    cluster.start()
    with client(server.zookeeper) as znodes:
        znodes.create("/kept")
    assert server.stop() == 0

    # Without partitions, only a marker shows that the cluster is not new.
    del server.properties["metadata.log.dir"]
    assert "metadata.log.dir" in refused_start(server)
    server.properties["metadata.log.dir"] = str(server.directory / "unmounted")
    assert "is mounted" in refused_start(server)
    assert not (data / LOG).exists() and not (server.directory / "unmounted").exists()

    separate(server)
    server.start()
    cluster.create("orders", [[1]] * 4)
    cluster.write("orders", RECORDS)
    server.restart()
    assert cluster.values("orders")[0] == RECORDS[0]
    with client(server.zookeeper) as znodes:
        assert znodes.exists("/kept")
    assert [path.name for path in metadata.iterdir() if path.is_dir()] == [LOG]
    assert len(list(data.glob("orders-*"))) == 4
    admin = KafkaAdminClient(bootstrap_servers=server.bootstrap)
    described = str(admin.describe_log_dirs())
    admin.close()
    assert str(data) in described and str(metadata) not in described

    # A snapshot that is current is no failure.
    for _ in range(2):
        assert needletail("cluster", "snapshot", "--http", f"{server.host}:{server.http_port}").returncode == 0


def test_a_metadata_log_in_the_first_log_directory_stays_there(new_cluster):
    cluster = new_cluster(1).start()
    (server,) = cluster.servers
    cluster.create("orders")
    cluster.write("orders", RECORDS)
    assert server.stop() == 0
    metadata, data = separate(server), server.log_dirs[0]
    assert needletail("format", server.write_properties(), "--ignore-formatted").returncode == 0
    server.start()
    assert logged(server, "The metadata log stays", str(metadata)) and not metadata.exists()
    assert cluster.values("orders") == RECORDS
    assert server.stop() == 0

    shutil.copytree(data / LOG, metadata / LOG)
    assert "hold a metadata log" in refused_start(server)
    shutil.rmtree(data / LOG)
    assert "move it back" in refused_start(server)
    (metadata / LOG).rename(data / LOG)
    server.start()
    assert cluster.values("orders") == RECORDS


def test_a_voter_moves_its_metadata_log_by_fetching_it_again(new_cluster):
    cluster = new_cluster().start()
    cluster.create("orders", [[3]])
    cluster.write("orders", RECORDS)
    server = cluster.servers[2]
    assert server.stop(30) == 0
    metadata, old_id = separate(server), volumes.directory_id(server)
    (server.log_dirs[0] / LOG).rename(server.directory / "old-metadata")
    assert "is not formatted" in refused_start(server)
    cluster.format_to_join(server)
    server.start(40)
    eventually(lambda: cluster.voters().get(3, old_id) != old_id, 30, 0.2, "the vote of the new directory")
    cluster.wait_in_sync()
    assert cluster.values("orders") == RECORDS
    assert (metadata / LOG).is_dir() and not (server.log_dirs[0] / LOG).exists()


def test_voters_without_their_metadata_volumes_do_not_start_a_new_cluster(new_cluster):
    cluster = new_cluster()
    volumes_of = {server: separate(server) for server in cluster.servers}
    cluster.start().create("orders", [[1, 2, 3]])
    cluster.write("orders", RECORDS)
    cluster.stop()

    # Each start script formats what it takes for a new volume.
    for server, metadata in volumes_of.items():
        metadata.rename(server.directory / "unmounted")
        cluster.format_as_initial_voter(server)
    waits = {server: len(logged(server, "Waiting for a quorum")) for server in cluster.servers}
    for server in cluster.servers:
        server.launch()
    eventually(lambda: all(len(logged(s, "Waiting for a quorum")) > n for s, n in waits.items()), 60, what="the wait")
    cluster.crash()

    for server, metadata in volumes_of.items():
        shutil.rmtree(metadata)
        (server.directory / "unmounted").rename(metadata)
    assert cluster.start().values("orders") == RECORDS


def test_a_single_controller_does_not_format_a_missing_volume(new_cluster):
    (server,) = new_cluster(1).servers
    server.properties |= {
        "process.roles": "controller",
        "listeners": f"CONTROLLER://{server.host}:{server.quorum_port}",
        "controller.listener.names": "CONTROLLER",
    }
    separate(server)
    assert "is mounted" in refused_start(server)
