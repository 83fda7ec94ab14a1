"""A pytest fixture that gives each test its own broker. Copy it into your conftest.py."""

import subprocess
import tempfile

import pytest


@pytest.fixture
def broker():
    """The fields of the ready line, such as the addresses "kafka", "registry", "zookeeper" and "http"."""
    with tempfile.TemporaryDirectory() as data:
        command = ["needletail", "dev", "--port", "0", "--data", data]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                line = process.stdout.readline()
                assert line.startswith("needletail ready"), "the broker did not start; see its standard error"
                yield dict(field.split("=", 1) for field in line.split()[2:])
            finally:
                process.terminate()
