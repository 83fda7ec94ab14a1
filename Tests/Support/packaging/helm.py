"""Renders the Helm chart."""

import json
import shutil
import subprocess
from typing import Any

import pytest

from Support.broker import ROOT
from Support.faults.isolation import run
from Support.packaging.stateful_set import NAMESPACE

CHART = ROOT / "config/helm/needletail"


def program() -> str:
    """Debian has no Helm, so one that is not in PATH comes from conda-forge. Skips the test if neither works."""
    prefix = ROOT / ".build/helm"
    if found := shutil.which("helm") or shutil.which(prefix / "bin/helm"):
        return str(found)
    if not shutil.which("micromamba"):
        pytest.skip("needs helm, or micromamba to install it")
    run("micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", "kubernetes-helm")
    return str(prefix / "bin/helm")


def render(values: dict[str, Any], *options: str) -> str:
    """The manifest of a release named `events`. Raises ValueError if the chart refuses the values."""
    command = [program(), "template", "events", str(CHART), "-n", NAMESPACE, "--kube-version", "1.28.0", "-f", "-"]
    command += options
    done = subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)
    if done.returncode:
        raise ValueError(done.stderr)
    return done.stdout
