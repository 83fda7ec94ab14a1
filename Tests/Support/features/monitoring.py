"""Scrapes, and the queries in the shipped alert rules and dashboard."""

import json
import re
import shutil
import subprocess
from dataclasses import dataclass

from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from Support.broker import ROOT

FILES = ROOT / "config" / "monitoring"
TARGET_LABELS = {"job", "instance", "cluster"}
_SELECTOR = re.compile(r'\{((?:[^}"]|"[^"]*")*)\}')
_GROUPING = re.compile(r"\b(?:by|on|without|ignoring) \(([^)]*)\)")


@dataclass
class Query:
    title: str
    expression: str
    # The legend or the annotations, which refer to labels of the result.
    template: str = ""

    @property
    def metrics(self) -> set[str]:
        bare = re.sub(r"\[[^]]*\]", "", _GROUPING.sub("", _SELECTOR.sub(" ", self.expression)))
        return set(re.findall(r"\b[a-z_]\w*\b(?!\s*\()", bare)) - {"and", "or", "unless"}

    @property
    def matchers(self) -> list[tuple[str, str, str]]:
        return re.findall(r'(\w+)(=~|!~|!=|=)"([^"]*)"', " ".join(_SELECTOR.findall(self.expression)))

    @property
    def labels(self) -> set[str]:
        grouped = re.findall(r"\w+", " ".join(_GROUPING.findall(self.expression)))
        shown = re.findall(r"\{\{ ?(?:\$labels\.)?(\w+) ?\}\}", self.template)
        return {*grouped, *shown, *(name for name, _, _ in self.matchers)}


def alert_queries() -> list[Query]:
    rules = (FILES / "alerts.yml").read_text().split("- alert: ")[1:]
    return [Query(rule.split()[0], re.findall(r"expr: (.*)", rule)[0], rule) for rule in rules]


def dashboard_queries() -> list[Query]:
    """With the variables replaced, as Grafana does for "All"."""
    dashboard = json.loads((FILES / "dashboard.json").read_text())
    queries = [
        Query(panel["title"], target["expr"], target.get("legendFormat", ""))
        for panel in dashboard["panels"]
        for target in panel.get("targets", [])
    ]
    variables = [variable for variable in dashboard["templating"]["list"] if variable["type"] == "query"]
    for variable in variables:
        selector, label = re.findall(r"^label_values\((.*), (\w+)\)$", variable["query"])[0]
        queries.append(Query(variable["name"], f"count by ({label}) ({selector})"))
    for query in queries:
        query.expression = query.expression.replace("$__rate_interval", "1m")
        for variable in variables:
            query.expression = query.expression.replace(f"${variable['name']}", variable["allValue"])
        assert "$" not in query.expression, f"undefined variable in {query}"
    return queries


def samples(text: str) -> list[Sample]:
    return [sample for family in text_string_to_metric_families(text) for sample in family.samples]


def promtool(*arguments: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
    assert shutil.which("promtool"), "promtool is missing; install Debian's prometheus package"
    command = ["promtool", *map(str, arguments)]
    return subprocess.run(
        command, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
