"""The pytest fixture that docs/use/apply.md offers for users' own tests."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from Support.broker import ROOT, binary

EXAMPLES = ROOT / "docs/examples"
FAILING_TEST = """
from pathlib import Path

def test_fails(broker):
    assert {"kafka", "registry", "zookeeper", "http"} <= set(broker)
    Path("pid").write_text(broker["pid"])
    assert False
"""


@pytest.fixture
def project(tmp_path):
    """A user's project, outside the repository."""
    for name in ("conftest.py", "test_orders.py"):
        shutil.copy(EXAMPLES / name, tmp_path)
    (tmp_path / "tmp").mkdir()
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/needletail").symlink_to(Path(binary()).resolve())
    return tmp_path


def run_pytest(project):
    environment = {"PATH": f"{project / 'bin'}:{os.environ['PATH']}", "TMPDIR": str(project / "tmp")}
    command = [sys.executable, "-m", "pytest", "-q"]
    done = subprocess.run(command, cwd=project, env=environment, capture_output=True, timeout=120, check=False)
    return done.stdout.decode()


def test_the_manual_quotes_the_fixture():
    block = re.search(r"(?s)```python\n(.*?)```", (ROOT / "docs/use/apply.md").read_text())[1]
    assert block in (EXAMPLES / "conftest.py").read_text()


def test_the_example_passes_and_a_failed_test_leaves_nothing_behind(project):
    (project / "test_failing.py").write_text(FAILING_TEST)
    output = run_pytest(project)
    assert "FAILED test_failing.py" in output and "1 failed, 1 passed" in output, output
    assert not Path("/proc", (project / "pid").read_text()).exists()
    assert list((project / "tmp").iterdir()) == []


def test_a_broker_that_does_not_start_is_reported_with_its_error(project):
    fixture = project / "conftest.py"
    fixture.write_text(fixture.read_text().replace('"dev",', '"dev", "--brokers", "0",'))
    output = run_pytest(project)
    assert "1 error" in output and "--brokers must be between 1 and 9" in output, output
