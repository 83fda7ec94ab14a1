"""`bench/run`: a smoke test of each experiment, its statistics and the page."""

import json
import math
import os
import re
import subprocess
import sys

import pytest

from runner import command, page, summary
from runner.experiment import catalog
from runner.experiments import shapes
from runner.table import BASELINE, CACHING, KAFKA, Table, median_interval, percentile
from Support.broker import ROOT, binary
from Support.clients import library

PAGE = "# Title\n<!-- bench/run startup -->\nstale\n<!-- end -->\nprose\n<!-- bench/run tls -->\nkept\n<!-- end -->\n"


@pytest.fixture(autouse=True)
def _restore_binary(monkeypatch):
    monkeypatch.setenv("NEEDLETAIL", binary())


@pytest.mark.parametrize("name", catalog())
def test_an_experiment_writes_its_figures_and_leaves_no_data(name, tmp_path, capsys):
    saved, written = tmp_path / "figures.json", tmp_path / "page.md"
    written.write_text(f"<!-- bench/run {name} -->\n<!-- end -->\n")
    words = [name, "--smoke", f"--json={saved}", f"--page={written}", f"--directory={tmp_path}"]
    status = command.main(words + ([f"--library-check={library.PROGRAM}"] if "library" in name else []))
    errors = capsys.readouterr().err
    if errors.startswith("Skipped"):
        pytest.skip(errors.strip())
    assert status == 0, errors
    values = [value for line in saved.read_text().splitlines() for value in json.loads(line)["figures"].values()]
    assert values and all(map(math.isfinite, values))
    assert "| --- |" in written.read_text()
    assert set(tmp_path.iterdir()) == {saved, written}


def test_only_the_sections_of_finished_experiments_change(tmp_path, capsys):
    (file := tmp_path / "page.md").write_text(PAGE)
    words = ["startup", "--smoke", f"--page={file}", f"--baseline={binary()}"]
    assert command.main([*words, "--property=num.network.threads=many"]) == 1
    assert file.read_text() == PAGE
    assert command.main(words) == 0
    (before, after), text = PAGE.split("stale"), file.read_text()
    assert text.startswith(before) and text.endswith(after) and "stale" not in text
    assert all(part in " ".join(text.split()) for part in ("Build: ", "GiB of memory", "Bare fsync loop"))
    assert "Needletail / baseline" in capsys.readouterr().out and "baseline" not in text


def test_a_partial_run_drops_no_row_and_only_page_writes(tmp_path, monkeypatch, capsys):
    (file := tmp_path / "page.md").write_text(text := PAGE.replace("stale", "| a case that takes hours | 1 |"))
    monkeypatch.setattr(page, "PAGE", file)
    assert command.main(["startup", "--smoke"]) == 0
    assert command.main(["startup", "--smoke", "--page"]) == 1
    assert file.read_text() == text and "lacks a case that takes hours" in capsys.readouterr().err


def test_a_failed_round_keeps_the_figures_of_the_others(tmp_path, monkeypatch):
    (tmp_path / "shape-keyed.conf").write_text("command=produce\npartitions=1\nrecord-size=huge\n")
    (tmp_path / "shape-quiet.conf").write_text("command=produce\npartitions=1\nrate=100\n")
    monkeypatch.setattr(shapes, "SCENARIOS", tmp_path)
    (file := tmp_path / "page.md").write_text(PAGE.replace("startup", "shapes"))
    words = ["shapes", "--smoke", "--shapes=keyed,quiet", "--brokers=1", f"--side=a={binary()}", f"--page={file}"]
    assert command.main(words) == 1
    assert "| quiet |" in file.read_text() and "keyed, a: at least one round failed" in file.read_text()


def without_packages(words, stdout):
    return subprocess.run([sys.executable, "-S", "-m", "runner", *words.split()], stdout=stdout, stderr=subprocess.PIPE,
                          env=os.environ | {"PYTHONPATH": str(ROOT / "bench")}, text=True, check=False)


@pytest.mark.parametrize(("words", "text"), [("--list", "failover"), ("failover --help", "--kills")])
def test_help_needs_no_packages(words, text):
    done = without_packages(words, subprocess.PIPE)
    assert done.returncode == 0 and text in done.stdout, done.stderr


def test_a_closed_pipe_ends_the_command_quietly():
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as pipe:
        done = without_packages("--list", pipe)
    assert (done.returncode, done.stderr) == (141, "")


def test_a_section_without_an_end_is_refused(tmp_path):
    (file := tmp_path / "page.md").write_text(PAGE.replace("<!-- end -->\n", "", 1))
    with pytest.raises(ValueError, match="lacks its line"):
        page.section_names(file)


def test_the_page_has_one_build_and_its_summary_has_three_rounds():
    text = page.PAGE.read_text()
    sections = page.sections(text)
    builds = [re.search(r"Build: (\S+ \(commit \w+\))", " ".join(each.split()))[1] for each in sections.values()]
    assert len(set(builds)) == 1
    rows = summary.table(sections)
    assert len(rows.splitlines()) == 12 and rows in text and rows in page.README.read_text()
    assert all(int(re.search(r"--rounds\s+(\d+)", sections[row.section])[1]) >= 3 for row in summary.ROWS)


def test_the_setup_is_stated_once_unless_the_sections_differ():
    text = PAGE.replace("stale", "<!-- Build: 1. -->").replace("kept", "<!-- Build: 1. -->")
    assert page.setups(text) == "Build: 1.\n"
    assert page.setups(text.replace("1.", "2.", 1)) == "For `startup`: Build: 2.\n\nFor `tls`: Build: 1.\n"
    assert page.setups(page.PAGE.read_text()) == page.SETUPS.search(page.PAGE.read_text())[0]


def test_the_summary_marks_the_better_median():
    shapes = """| case | figure | Needletail | `write.caching` | Kafka |
| default | MB/s | 1,054 (48.7 to 2,000) | 84.2 | 20 (18.8 to 21.1)† |
| bulk | MB/s | 102 | 120 | 100 |
| quiet | p99 ms | 136 (23.1 to 249) | 2.38 | 32.6 |"""
    figures = [line.split(" | ")[1:] for line in summary.table({"limit": shapes}).splitlines()[2:]]
    assert figures == [["**1,054**", "20† |"], ["102", "100 |"], ["136", "**32.6** |"]]


def test_every_section_of_the_page_has_an_experiment():
    assert set(command.HEADLINE) <= set(page.section_names(page.PAGE)) <= set(catalog())


def test_ratios_pair_the_runs_of_a_round_and_mark_unfair_ones():
    table = Table()
    for side, values in {"Needletail": [2, 9, 4], CACHING: [8] * 3, BASELINE: [7] * 3, KAFKA: [1, 2, 8]}.items():
        for value in values:
            table.add("bulk", {"MB/s": value, "detail": 1}, side, ["detail"])
    table.note("bulk", KAFKA, "records failed")
    table.chart("MB/s")
    text = table.markdown(for_page=True)
    assert "| bulk | MB/s | 4 (2 to 9) | 8 | 2 (1 to 8)† | 2 (0.5 to 4.5)† | 4 (1 to 8)† |" in text
    assert "† bulk, Kafka: records failed." in text and "bar [4, 8, 2]" in text and "detail" not in text


def test_percentiles_and_intervals_are_order_statistics():
    assert [percentile(range(1000, 0, -1), percent) for percent in (0, 50, 99.9, 100)] == [1, 500, 999, 1000]
    assert [median_interval(range(1, count + 1)) for count in (6, 10, 20)] == [(1, 6), (2, 9), (6, 15)]


@pytest.mark.parametrize(("words", "message"), [
    ("shape", "unknown experiment"), ("tls --rounds 0", "positive integer"), ("tls --seconds nan", "positive number"),
    ("tls --kills 1", "unrecognized"), ("stalls --faults flood", "unknown fault"), ("tls --property a", "NAME=VALUE"),
    ("tls --directory /missing", "not a directory"), ("tls --page /missing", "No such file"),
])
def test_bad_input_is_refused_before_anything_runs(words, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        command.main(words.split())
    printed = capsys.readouterr()
    assert message in printed.err and not printed.out


def test_cpu_steal_during_a_run_is_reported(monkeypatch, capsys):
    readings = iter([[100] * 8, [150, 100, 120, 123, 100, 100, 100, 107]])
    monkeypatch.setattr(command.machine, "cpu_ticks", lambda: next(readings))
    assert command.main(["startup", "--smoke"]) == 0
    assert "The host took 7% of" in capsys.readouterr().out
