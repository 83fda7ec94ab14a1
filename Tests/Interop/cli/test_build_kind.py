"""A debug build says that it is not for measuring, and a release build does not."""

from pathlib import Path

import pytest

from Support.broker import binary, needletail

NOTICE = "debug build, which is not for measuring"


@pytest.fixture
def is_debug():
    directory = Path(binary()).resolve().parent.name
    if directory not in ("debug", "release"):
        pytest.skip("the binary is outside its build directory")
    return directory == "debug"


def test_only_a_debug_broker_warns_at_startup(broker, is_debug):
    assert (NOTICE in broker.log()) == is_debug


def test_only_a_debug_build_warns_when_it_measures(broker, topic, is_debug):
    load = ["--create-topic", "--topic", topic, "--records", "20", "--warmup", "0s"]
    done = needletail("bench", "produce", *load, "-b", broker.bootstrap)
    assert done.returncode == 0 and (NOTICE in done.stderr) == is_debug, done.stderr
    assert NOTICE not in needletail("bench", "produce", "--help").stderr
