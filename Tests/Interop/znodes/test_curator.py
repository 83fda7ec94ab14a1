"""Apache Curator parses /zookeeper/config at every connection, and would switch to any client addresses in it."""

import subprocess
from contextlib import closing
from pathlib import Path

from Support.ensemble import REFERENCE_CLASSPATH
from Support.formats.jute import Session, i64, text

JARS = [f"/usr/share/java/{name}.jar" for name in ("curator-client", "curator-framework", "curator-recipes", "guava")]


def test_curator_accepts_the_config_and_keeps_its_connection_string(new_cluster):
    single = new_cluster(1).start()
    trio = new_cluster(3, {"zookeeper.reconfigEnabled": "true", "zookeeper.skipACL": "true"}).start()
    with closing(Session(trio.leader().zookeeper_address)) as session:
        observer = "server.9=127.0.0.1:{0.quorum_port}:{0.port}:observer;{0.zookeeper}".format(single.servers[0])
        session.good("reconfig", text(observer) + text(None) + text(None) + i64(-1))
    trio.crash(trio.leader())
    trio.leader()
    java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", ":".join([REFERENCE_CLASSPATH, *JARS])]
    source = Path(__file__).with_name("CuratorCheck.java")
    command = [*java, source, single.hosts, trio.hosts]
    done = subprocess.run(command, check=False, capture_output=True, text=True, timeout=90)
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines() == [
        "elected=true voters=0 observers=0 addresses=",
        "elected=true voters=3 observers=1 addresses=",
    ]
