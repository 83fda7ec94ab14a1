"""Rewrites the generated sections of the performance page. Headings and all other prose are written by hand."""

import re
import shutil
import textwrap
from pathlib import Path
from typing import Any

from runner import BENCH, machine, summary
from runner.experiment import Experiment, flag
from runner.run import Run
from runner.table import number

PAGE = BENCH.parent / "docs/reference/performance.md"
README = BENCH.parent / "README.md"
SECTION = re.compile(r"^(<!-- bench/run (\S+) -->\n)(?:(?!<!-- bench/run ).)*?^(?=<!-- end -->)",
                     re.MULTILINE | re.DOTALL)

SETUP = re.compile(r"^<!-- (Build: .*) -->$", re.MULTILINE)
SETUPS = re.compile(r"(?<=<!-- setups -->\n).*?(?=<!-- end of setups -->)", re.DOTALL)


def section_names(page: Path) -> list[str]:
    text = page.read_text()
    names = [name for _, name in SECTION.findall(text)]
    if len(names) != text.count("<!-- bench/run "):
        raise ValueError(f"a section of {page} lacks its line <!-- end -->")
    return names


def sections(text: str) -> dict[str, str]:
    return {found[2]: found[0] for found in SECTION.finditer(text)}


def cases(text: str) -> set[str]:
    """The first cells of a section's rows."""
    return {cell.strip(" *†") for cell in re.findall(r"^\|([^|]*)\|", text, re.MULTILINE)}


def rewrite(page: Path, name: str, text: str) -> None:
    """Also updates the page's summary, and its copy in the README."""
    if missing := cases(sections(page.read_text()).get(name, "")) - cases(text):
        raise RuntimeError(f"this run lacks {', '.join(sorted(missing))}, so the page is unchanged; "
                           "measure them too, or delete them from the page first")
    new = SECTION.sub(lambda old: f"{old[1]}{text}\n" if old[2] == name else old[0], page.read_text())
    replace(page, summary.replaced(SETUPS.sub(lambda _: setups(new), new), sections(new)))
    if page == PAGE:
        replace(README, summary.replaced(README.read_text(), sections(new)))


def setups(text: str) -> str:
    """The build and hardware, which each section keeps in a comment. It names the sections only if they differ."""
    users: dict[str, list[str]] = {}
    for name, section in sections(text).items():
        for setup in SETUP.findall(section):
            users.setdefault(setup, []).append(f"`{name}`")
    lines = [setup if len(users) == 1 else f"For {', '.join(names)}: {setup}" for setup, names in users.items()]
    return "\n\n".join(textwrap.fill(line, 120) for line in lines) + "\n"


def replace(file: Path, text: str) -> None:
    draft = file.with_name(f".{file.name}.new")
    draft.write_text(text)
    shutil.copymode(file, draft)
    draft.replace(file)


def setup(run: Run) -> str:
    options = run.options
    build = "unknown" if options.uses_running_brokers else machine.output(options.needletail, "--version").strip()
    for jar in options.kafka.glob("libs/kafka-clients-*.jar") if options.kafka else ():
        build += f"; Kafka {jar.stem.removeprefix('kafka-clients-')}"
    return f"Build: {build}. Hardware: {machine.hardware(run.directory)}."


def conditions(run: Run, experiment: Experiment, arguments: dict[str, Any]) -> str:
    """The command, and the latency of a bare fsync loop that runs now."""
    options, words = run.options, ["bench/run", experiment.name, *run.pick([], ["--smoke"])]
    defaults = experiment.arguments({}, is_smoke=False)
    for name, value in (arguments | {"touch": options.touch_gib or None}).items():
        text = " ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
        if text and (value or value != defaults.get(name)) and "/" not in text:  # Paths mean nothing to a reader.
            words += [flag(name)] if value is True else [flag(name), text]
    words += [f"--property {name}={value}" for name, value in options.properties.items()]
    run.settle()
    p50, p99 = map(number, machine.fsync_loop(run.directory, run.pick(2, 0.01)).values())
    text = f"`{' '.join(words)}`. Bare fsync loop before the run: p50 {p50} ms, p99 {p99} ms."
    return textwrap.fill(text, 120, break_on_hyphens=False)
