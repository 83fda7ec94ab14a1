"""The stage runner of Tests/run, on stages that only record what they do."""

import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

from Support.broker import ROOT, eventually

SCRIPT = f"""set -euo pipefail
source {ROOT}/Tests/stages.sh
setup build  ""      ""      "builds"
check first  build   ""      "fails while the file broken exists"
check second build   first   "waits for first"
check third  first   ""      "needs first"
check hang   ""      third   "runs while the file hanging exists"
group both   "first second"  "two of them"
stage_build() {{ echo build >>ran; }}
stage_first() {{ sleep 0.3; echo first >>ran; echo "first's output"; [ ! -e broken ]; echo "not reached if broken"; }}
stage_second() {{ echo second >>ran; }}
stage_third() {{ echo third >>ran; }}
stage_hang() {{ if [ -e hanging ]; then sleep 100 & echo $! >pid; wait; fi; }}
before_stages() {{ : >ran; }}
after_stages() {{ :; }}
run_stages "$@"
"""


@pytest.fixture
def run(tmp_path):
    def run(*arguments, code=0):
        command = ["bash", "-c", SCRIPT, "run", *arguments]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    return run


def ran(directory):
    return (directory / "ran").read_text().split()


def test_a_selection_runs_what_it_needs_in_order_and_reports_the_times(run, tmp_path):
    run("second")
    assert ran(tmp_path) == ["build", "second"]
    output = run("both")
    assert ran(tmp_path) == ["build", "first", "second"]
    assert re.findall(r"^(\w+) +\d+ +\d+  passed$", output, re.MULTILINE) == ["build", "first", "second"]


def test_a_failure_stops_only_what_needs_it_and_resume_repeats_the_rest(run, tmp_path):
    (tmp_path / "broken").touch()
    output = run(code=1)
    assert ran(tmp_path) == ["build", "first", "second"]
    assert "first's output" in output and "not reached" not in output and re.search("third .* not run", output)
    run("build")
    run("--resume", code=1)
    (tmp_path / "broken").unlink()
    assert re.search("second .* passed earlier", run("--resume"))
    assert ran(tmp_path) == ["build", "first", "third"]
    run()
    assert sorted(ran(tmp_path)) == ["build", "first", "second", "third"]


def test_a_long_stage_shows_its_last_line(tmp_path):
    stage = "progress_seconds=0; stage_build() { echo half; until grep -q 'build: half' out; do sleep 0.1; done; }"
    script = SCRIPT.replace('run_stages "$@"', f"{stage}; run_stages build >out")
    subprocess.run(["bash", "-c", script], cwd=tmp_path, timeout=60, check=True)
    assert re.search(r"(?s)build: half.*All passed", (tmp_path / "out").read_text())


def test_bad_arguments_run_nothing(run, tmp_path):
    assert "no run to resume" in run("--resume", code=2)
    assert "no stage 'frist'" in run("first", "frist", code=2)
    assert "takes no stages" in run("--resume", "first", code=2)
    assert "waits for first" in run("--list")
    assert not list(tmp_path.iterdir())


def test_ending_the_run_ends_the_processes_of_its_stages(tmp_path):
    (tmp_path / "hanging").touch()
    file = tmp_path / "pid"
    with subprocess.Popen(["bash", "-c", SCRIPT, "run", "hang"], cwd=tmp_path, stdout=subprocess.DEVNULL) as runner:
        pid = int(eventually(lambda: file.exists() and file.read_text(), what="the stage"))
        os.kill(runner.pid, signal.SIGTERM)

    def has_ended():
        try:
            return ") Z " in Path(f"/proc/{pid}/stat").read_text()
        except (FileNotFoundError, ProcessLookupError):
            return True

    eventually(has_ended, what="the end of the stage's process")


def test_every_stage_of_the_real_command_is_in_the_manual():
    listed = subprocess.run([ROOT / "Tests/run", "--list"], capture_output=True, text=True, check=True).stdout
    manual = (ROOT / "docs/internals/testing.md").read_text()
    assert [line for line in listed.splitlines() if f"`{line.split()[0]}`" not in manual] == []
