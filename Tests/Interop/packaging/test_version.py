"""The commit in --version."""

import re
import shutil

import pytest

from Support.broker import ROOT, binary, needletail
from Support.faults.isolation import needs_namespaces, run, with_mounts


def test_the_version_has_a_commit():
    assert re.fullmatch(r"\d+\.\d+\.\d+ \(commit ([0-9a-f]{12}|unknown)\)\n", needletail("--version").stdout)


@pytest.mark.parametrize("command", ["topic", "topic create t --partitions 3", "cluster upgrade", "znode get /set"])
def test_version_works_after_subcommands(command):
    done = needletail(*command.split(), "--version")
    assert (done.returncode, done.stdout) == (0, needletail("--version").stdout)


@pytest.mark.parametrize("command", ["znode set /a b", "znode delete /a"])
def test_a_subcommands_own_version_option_wins(command):
    done = needletail(*command.split(), "--version")
    assert done.returncode == 64 and "Missing value for '--version" in done.stderr


def test_version_after_two_dashes_is_an_argument():
    done = needletail("start", "--", "--version")
    assert done.returncode == 1 and "--version: No such file" in done.stderr


def test_incremental_builds_follow_the_checked_out_commit(tmp_path):
    """The two C modules, in a package of their own because the broker takes minutes to build."""
    package = tmp_path / "any name"
    for module in ("CCommit", "CVersion"):
        shutil.copytree(ROOT / "Sources/Base" / module, package / "Sources/Base" / module)
    (package / "Sources/show").mkdir()
    (package / "Sources/show/main.swift").write_text("import CVersion\nprint(String(cString: nt_build_commit()))\n")
    (package / "Package.swift").write_text("""// swift-tools-version: 6.2
        import PackageDescription
        let package = Package(name: "show", targets: [
            .target(name: "CCommit", path: "Sources/Base/CCommit"),
            .target(name: "CVersion", dependencies: ["CCommit"], path: "Sources/Base/CVersion"),
            .executableTarget(name: "show", dependencies: ["CVersion"])])""")

    def git(*arguments):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
        return run("git", "-C", package, *identity, *arguments).strip()

    def commit():
        git("commit", "--allow-empty", "-m", "A change")
        return git("rev-parse", "HEAD")[:12]

    def built():
        run("swift", "build", "-c", "release", "--package-path", package)
        return run(package / ".build/release/show").strip()

    git("init")
    first = commit()
    assert built() == first
    swift_object = package / ".build/release/show.build/main.swift.o"
    compiled_at = swift_object.stat().st_mtime_ns
    second = commit()
    git("pack-refs", "--all")
    assert built() == second != first
    git("checkout", "--detach", first)
    assert built() == first
    shutil.rmtree(package / ".git")
    assert built() == "unknown"
    assert swift_object.stat().st_mtime_ns == compiled_at


@needs_namespaces
def test_arguments_are_read_without_proc():
    assert run(*with_mounts(["-t", "tmpfs", "none", "/proc"]), binary(), "--version") == needletail("--version").stdout
