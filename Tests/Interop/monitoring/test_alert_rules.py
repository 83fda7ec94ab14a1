"""The files in config/monitoring, without a broker. test_metrics.py compares them with a real scrape."""

import json
import re

from Support.broker import ROOT
from Support.features.monitoring import FILES, alert_queries, dashboard_queries, promtool

TESTS = sorted(FILES.glob("*_test.yml"))


def test_the_rules_are_valid_and_pass_their_tests():
    for command in (("check", "rules", FILES / "alerts.yml"), ("test", "rules", *TESTS)):
        done = promtool(*command)
        assert done.returncode == 0, done.stdout


def test_every_alert_is_tested_both_ways_and_documented():
    alerts = {query.title for query in alert_queries()}
    tests = "".join(file.read_text() for file in TESTS)
    assert set(re.findall(r"alertname: (\w+),.*exp_alerts: \[\]", tests)) == alerts
    assert set(re.findall(r"alertname: (\w+)\n.*\n +exp_alerts:\n +- exp_labels", tests)) == alerts
    page = (ROOT / "docs/reference/alerts.md").read_text()
    assert set(re.findall(r"^\| `(Needletail\w+)`", page, re.MULTILINE)) == alerts


def test_every_dashboard_query_parses(tmp_path):
    rules = [{"record": f"query{n}", "expr": query.expression} for n, query in enumerate(dashboard_queries())]
    # JSON is valid YAML.
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    done = promtool("check", "rules", tmp_path / "rules.yml")
    assert done.returncode == 0 and f"{len(rules)} rules found" in done.stdout, done.stdout


def test_every_panel_follows_the_data_source_and_cluster_variables():
    panels = json.loads((FILES / "dashboard.json").read_text())["panels"]
    assert len({panel["id"] for panel in panels}) == len(panels)
    for panel in (panel for panel in panels if panel["type"] != "row"):
        assert panel["datasource"]["uid"] == "${datasource}", panel["title"]
        assert panel["targets"] and all('cluster=~"$cluster"' in target["expr"] for target in panel["targets"])
