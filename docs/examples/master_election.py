"""Elects a master with the ephemeral znode /clusterx/master_ip, whose data is the master's address.

Run each command in its own terminal:

    python docs/examples/master_election.py --zookeeper 127.0.0.1:2181 --address 10.0.0.1
    python docs/examples/master_election.py --zookeeper 127.0.0.1:2181 --address 10.0.0.2

The first becomes the master, and the second watches the znode. Kill the first: when its session expires, the znode is
deleted and the second takes over. The client is unmodified kazoo.
"""

import argparse
import threading

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import NodeExistsError, NoNodeError

PATH = "/clusterx/master_ip"


class Candidate:
    def __init__(self, hosts: str, address: str, timeout: float):
        self.address = address
        self.client = KazooClient(hosts, timeout=timeout)
        # Set when the znode or the connection's state changes.
        self.changed = threading.Event()
        self.client.add_listener(self.connection_changed)

    def connection_changed(self, state: str) -> None:
        if state != KazooState.CONNECTED:
            # The session may expire while the client is disconnected, so a master must stop its work here.
            print(f"{self.address}: {'session lost' if state == KazooState.LOST else 'connection lost'}", flush=True)
        self.changed.set()

    def run(self) -> None:
        self.client.start()
        self.client.ensure_path("/clusterx")
        while True:
            self.changed.clear()
            master = self.client.retry(self.elect)
            if master is not None:
                print(f"{self.address}: the master is {master}", flush=True)
                self.changed.wait()

    def elect(self) -> str | None:
        """Returns the master's address, "me" if this process is the master, or None if the znode was just deleted."""
        try:
            self.client.create(PATH, self.address.encode(), ephemeral=True)
        except NodeExistsError:
            pass
        try:
            # The read sets the watch, so no change between the two is missed.
            data, stat = self.client.get(PATH, watch=lambda event: self.changed.set())
        except NoNodeError:
            return None
        # Compare sessions, not addresses: after a restart, the znode may still belong to the previous process.
        return "me" if stat.owner_session_id == self.client.client_id[0] else data.decode()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--zookeeper", default="127.0.0.1:2181", help="servers: HOST:PORT,HOST:PORT")
    parser.add_argument("--address", required=True, help="the address that this candidate publishes as master")
    parser.add_argument("--timeout", type=float, default=4.0, help="session timeout in seconds")
    options = parser.parse_args()
    Candidate(options.zookeeper, options.address, options.timeout).run()


if __name__ == "__main__":
    main()
