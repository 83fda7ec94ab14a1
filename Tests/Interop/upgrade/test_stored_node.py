"""A node that an earlier release's `cluster init` has set up starts, and admits further nodes."""

import pytest

from Support.broker import eventually
from Support.releases.stored_node import CLIENT_FILE, NODES, unpack
from Support.servers.joined_nodes import Machine


@pytest.mark.parametrize("release", ["level22"])
def test_a_stored_node_keeps_its_records_its_keys_and_its_enrollment(tmp_path, release):
    old, new = Machine(tmp_path / "old"), Machine(tmp_path / "new")
    admin = ("--command-config", old.node / CLIENT_FILE)
    try:
        unpack(NODES / f"{release}.tar.xz", old)
        assert old.start().tool("consume", "kept", *admin) == "record\n"
        (token := tmp_path / "token").write_text(old.tool("cluster", "token", "create", *admin))
        assert token.read_text().strip().split(".")[3] == old.token.read_text().strip().split(".")[3]
        # The node has other ports now, and first records them.
        eventually(lambda: "is node 3" in new.tool(*new.join_command(old, token, "--no-start"), code=None), 30)
        new.start()
    finally:
        old.kill()
        new.kill()
