"""Test servers never share a port, whichever process starts them."""

import socket
import subprocess
import sys

import pytest

from Support.ports import PortReservations, free_port


def reserve_in_child(lock_file, ports):
    code = f"from Support import ports; print(ports.PortReservations({str(lock_file)!r}, {ports}).reserve())"
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)


def test_an_unbound_port_is_reserved_until_its_process_exits(tmp_path):
    port = free_port()
    lock_file, ports = tmp_path / "lock", range(port, port + 1)
    assert reserve_in_child(lock_file, ports).stdout == f"{port}\n"
    assert PortReservations(lock_file, ports).reserve() == port
    assert "no 1 consecutive free ports" in reserve_in_child(lock_file, ports).stderr


def test_ports_that_are_bound_or_already_reserved_are_skipped(tmp_path):
    first = free_port(3)
    reservations = PortReservations(tmp_path / "lock", range(first, first + 3))
    with socket.create_server(("127.0.0.1", first)):
        assert reservations.reserve(2) == first + 1
        with pytest.raises(RuntimeError, match="free ports"):
            reservations.reserve()
