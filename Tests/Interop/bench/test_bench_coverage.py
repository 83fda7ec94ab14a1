"""Each command and route is timed, or has a stated reason not to be."""

import json
import re

from runner.costs import commands, routes
from Support.broker import ROOT


def test_every_command_is_timed():
    names = re.findall(r"(?m)^#+ needletail (.*)", (ROOT / "docs/reference/cli.md").read_text())
    leaves = [name for name in names if not any(other.startswith(name + " ") for other in names)]
    untimed = [name for listed in commands.UNTIMED.values() for name in listed]
    assert set(untimed) <= set(names)
    assert [leaf for leaf in leaves if not any(f"{line} ".startswith(leaf + " ") for line in commands.TIMED)
            and not any(f"{leaf} ".startswith(name + " ") for name in untimed)] == []


def test_every_route_is_timed():
    paths = json.loads((ROOT / "Sources/Server/CAssets/openapi.json").read_text())["paths"]
    known = {f"{method.upper()} {path}" for path, entry in paths.items() for method in entry.keys() - {"parameters"}}
    timed = [f"{method} /{path.partition('?')[0]}" for method, path, _ in routes.TIMED]
    assert {route for route in known if not any(re.fullmatch(re.sub(r"{\w+}", "[^/]+", route), one) for one in timed)} \
        == {route for listed in routes.UNTIMED.values() for route in listed}
