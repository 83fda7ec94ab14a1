"""What an application needs to build the Swift library."""

import ctypes
import json
import re
import select
import socket
import subprocess

import pytest

from Support import ROOT
from Support.broker import free_port


@pytest.fixture(scope="module")
def targets(tmp_path_factory):
    command = ["swift", "package", "--scratch-path", tmp_path_factory.mktemp("manifest"), "dump-package"]
    return {target["name"]: target for target in json.loads(subprocess.check_output(command, cwd=ROOT))["targets"]}


def closure(targets, name):
    found, waiting = set(), {name}
    while waiting:
        found |= waiting
        uses = [use for each in waiting & targets.keys() for use in targets[each]["dependencies"]]
        waiting = {next(iter(use.values()))[0] for use in uses} - found
    return found


def test_the_library_needs_no_broker_dependency_and_reaches_the_system_through_one_module(targets):
    modules = closure(targets, "Needletail")
    assert "NeedletailClientSessions" in modules
    assert not modules & {"NeedletailCRegex", "NeedletailCJansson", "NeedletailCLinux"}
    files = [path for name in modules & targets.keys() for path in (ROOT / targets[name]["path"]).rglob("*.swift")]
    assert [path.name for path in files if re.search(r"import Glibc\b", path.read_text())] == ["SystemCalls.swift"]


def test_an_application_gets_no_unsupported_compiler_or_linker_flag(targets):
    settings = str([targets[name]["settings"] for name in closure(targets, "Needletail") & targets.keys()])
    assert "-module-alias" in settings and "-enable-cmo" not in settings and "-Xlinker" not in settings


@pytest.mark.parametrize("product", ["needletail", "Needletail"])
def test_only_the_adapters_compile_their_packages(targets, product):
    adapters = closure(targets, "NeedletailLifecycle") | closure(targets, "NeedletailMetrics")
    assert {"ServiceLifecycle", "CoreMetrics"} <= adapters - closure(targets, product)


def test_the_system_calls_work_with_posix_alone(tmp_path):
    source, library = ROOT / "Sources/Base/CSystemCalls", tmp_path / "posix.so"
    flags = ["-std=c11", "-Wall", "-Werror", "-DNEEDLETAIL_POSIX", "-shared", "-fPIC", f"-I{source}/include"]
    subprocess.run(["clang", *flags, source / "csystemcalls.c", "-o", library], check=True)
    calls, buffer = ctypes.CDLL(str(library)), ctypes.create_string_buffer(64)
    assert calls.nt_resolve_all(b"127.0.0.1", buffer, 64, 1) == 1
    with (
        socket.create_server(("127.0.0.1", free_port())) as server,
        socket.socket(fileno=calls.nt_start_connecting(buffer, server.getsockname()[1])) as own,
        server.accept()[0] as peer,
    ):
        assert calls.nt_tune_connection(own.fileno(), 60, 0, 0) == 0 and not own.get_inheritable()
        assert calls.nt_receive(own.fileno(), buffer, 64) == -1
        peer.sendall(b"echo")
        assert select.select([own], [], [], 10)[0] and calls.nt_receive(own.fileno(), buffer, 64) == 4
        assert calls.nt_send(own.fileno(), (ctypes.c_size_t * 2)(ctypes.addressof(buffer), 4), 1, 1) == 4
        assert peer.recv(64) == b"echo"
