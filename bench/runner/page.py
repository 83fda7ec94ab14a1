"""Rewrites the generated sections of the performance page. Headings and all other text are written by hand."""

import re
import shutil
import textwrap
from pathlib import Path
from typing import Any

from runner import BENCH, machine
from runner.experiment import Experiment, flag
from runner.run import Run
from runner.table import number

PAGE = BENCH.parent / "docs/reference/performance.md"
SECTION = re.compile(r"^(<!-- bench/run (\S+) -->\n)(?:(?!<!-- bench/run ).)*?^(?=<!-- end -->)",
                     re.MULTILINE | re.DOTALL)


def section_names(page: Path) -> list[str]:
    text = page.read_text()
    names = [name for _, name in SECTION.findall(text)]
    if len(names) != text.count("<!-- bench/run "):
        raise ValueError(f"a section of {page} lacks its line <!-- end -->")
    return names


def rewrite(page: Path, name: str, text: str) -> None:
    draft = page.with_name(f".{page.name}.new")
    draft.write_text(SECTION.sub(lambda old: f"{old[1]}{text}\n" if old[2] == name else old[0], page.read_text()))
    shutil.copymode(page, draft)
    draft.replace(page)


def conditions(run: Run, experiment: Experiment, arguments: dict[str, Any]) -> str:
    """The command, the build, the hardware, and the latency of a bare fsync loop that runs now."""
    options, words = run.options, ["bench/run", experiment.name, *run.pick([], ["--smoke"])]
    defaults = experiment.arguments({}, is_smoke=False)
    for name, value in (arguments | {"touch": options.touch_gib or None}).items():
        text = " ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
        if text and (value or value != defaults.get(name)) and "/" not in text:  # Paths mean nothing to a reader.
            words += [flag(name)] if value is True else [flag(name), text]
    words += [f"--property {name}={value}" for name, value in options.properties.items()]
    build = "unknown" if options.uses_running_brokers else machine.output(options.needletail, "--version").strip()
    for jar in options.kafka.glob("libs/kafka-clients-*.jar") if options.kafka else ():
        build += f"; Kafka {jar.stem.removeprefix('kafka-clients-')}"
    run.settle()
    p50, p99 = map(number, machine.fsync_loop(run.directory, run.pick(2, 0.01)).values())
    text = (f"`{' '.join(words)}`. Build: {build}. Hardware: {machine.hardware(run.directory)}. "
            f"Bare fsync loop before the run: p50 {p50} ms, p99 {p99} ms.")
    return textwrap.fill(text, 120, break_on_hyphens=False)
