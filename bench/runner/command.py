"""Runs experiments and prints their figures as Markdown. With --page, rewrites their sections of the manual.

Use a release build and an idle machine. The default set is `headline`, and `page` is everything on the page.
`bench/run EXPERIMENT --help` shows an experiment's method and flags. The exit status is 1 if an experiment failed,
or if one that was named could not run.
"""

import argparse
import itertools
import json
import os
import select
import signal
import sys
import traceback
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TextIO

from runner import machine, page
from runner.experiment import Experiment, catalog, catalog_for_help, flag, pairs
from runner.launcher import Side
from runner.run import Options, Run, Unavailable
from runner.table import Table
from Support.broker import binary

HEADLINE = ["one-broker", "limit", "tool-check", "request-cost"]


def program(text: str) -> Path:
    path = Path(text).resolve()
    if not os.access(path / "bin/kafka-server-start.sh" if path.is_dir() else path, os.X_OK):
        raise argparse.ArgumentTypeError(f"{text} is neither a needletail binary nor a Kafka distribution with bin/")
    return path


def side(text: str) -> Side:
    name, _, rest = text.partition("=")
    path, *config = rest.split(",")
    if not name or not path or not all("=" in pair for pair in config):
        raise argparse.ArgumentTypeError(f"expected NAME=PATH[,PROPERTY=VALUE...], not '{text}'")
    return Side(name, program(path), pairs(config))


def new_parser(experiments: Sequence[Experiment]) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.epilog = "\n\n".join(f"{each.name}:\n{each.method}" for each in experiments)

    def add(name: str, text: str, **details: Any) -> None:
        parser.add_argument(name, help=text, **details)

    add("--needletail", "the build, which also generates the load (default: NEEDLETAIL, or the release build)")
    add("--baseline", "another build to compare with; its figures stay off the page", type=program)
    add("--kafka", "the directory of a Kafka distribution (default: KAFKA_HOME)", type=program)
    add("--side", "replaces the usual sides with a binary or distribution, and topic properties; may be repeated",
        type=side, action="append", default=[], metavar="NAME=PATH[,PROPERTY=VALUE...]")
    add("--property", "a broker property, in which {dir} is the log directory; may be repeated",
        action="append", default=[], metavar="NAME=VALUE")
    add("--directory", "where the brokers keep their data (default: the temporary directory)", type=Path)
    add("--touch", "use this much memory before each run, for virtual machines", type=int, default=0, metavar="GIB")
    add("--json", "append each round's figures as one line", type=argparse.FileType("a"), metavar="FILE")
    add("--smoke", "only check that the experiments work, with a tiny load", action="store_true")
    for name in dict.fromkeys(p.name for each in experiments for p in each.parameters):
        defaults = {each.name: p.default for each in experiments for p in each.parameters if p.name == name}
        text = "; ".join(f"{owner}: {default!r}" for owner, default in defaults.items())
        kinds = {type(default) for default in defaults.values()}
        count = "+" if tuple in kinds else 1
        add(flag(name), text, **({"action": "store_true"} if bool in kinds else {"action": "extend", "nargs": count}))
    return parser


def options_of(flags: argparse.Namespace) -> Options:
    if len({each.name for each in flags.side}) < len(flags.side):
        raise ValueError("each --side needs a different name")
    if flags.directory and not flags.directory.is_dir():
        raise ValueError(f"--directory: {flags.directory} is not a directory")
    if flags.touch < 0:
        raise ValueError("--touch must not be negative")
    is_running = bool(vars(flags).get("bootstrap"))
    build = Path(flags.needletail or binary()).resolve() if is_running else program(flags.needletail or binary())
    return Options(build, flags.baseline, flags.kafka, flags.side, pairs(flags.property), flags.directory, flags.touch,
                   flags.smoke, is_running)


def perform(experiment: Experiment, options: Options, arguments: dict[str, Any], saved: TextIO | None,
            destination: Path | None) -> bool:
    """An experiment that stops early prints what it has measured, and leaves its section as it was."""
    def save(sample: dict[str, Any]) -> None:
        print(json.dumps({"experiment": experiment.name} | sample), file=saved, flush=True)

    print(f"## {experiment.name}\n", flush=True)
    with Run(options, Table(save if saved else None)) as run:
        setup, conditions, ticks = page.setup(run), page.conditions(run, experiment, arguments), machine.cpu_ticks()
        try:
            experiment.measure(run, **arguments)
            if (steal := machine.steal_percent(ticks)) >= 1:
                conditions += f"\nThe host took {steal:.0f}% of this virtual machine's CPU time (steal)."
            if destination and run.table.has_figures():
                blocks = [experiment.method, run.table.markdown(for_page=True), f"{conditions}\n<!-- {setup} -->"]
                page.rewrite(destination, experiment.name, "\n\n".join(blocks))
        finally:
            if run.table.has_figures():
                print(f"{run.table.markdown()}\n\n{conditions}\n{setup}\n", flush=True)
            for failure in run.failures:
                print(f"{experiment.name} failed: {failure}", file=sys.stderr)
    return not run.failures


def perform_all(parser: argparse.ArgumentParser, flags: argparse.Namespace, experiments: Sequence[Experiment],
                required: Sequence[str], destination: Path | None) -> int:
    try:
        options = options_of(flags)
        plan = [(each, each.arguments(vars(flags), flags.smoke)) for each in experiments]
        sections = page.section_names(destination) if destination and not options.uses_running_brokers else []
    except (ValueError, OSError, argparse.ArgumentTypeError) as error:
        parser.error(str(error))
    os.environ["NEEDLETAIL"] = str(options.needletail)  # For the fixtures.
    has_failed = False
    for each, values in plan:
        try:
            has_failed |= not perform(each, options, values, flags.json, destination if each.name in sections else None)
        except Unavailable as reason:
            print(f"Skipped {each.name}: {reason}.", file=sys.stderr)
            has_failed |= each.name in required
        except Exception as error:  # One experiment must not end a run of hours.
            if is_output_closed():
                raise
            cause = error if isinstance(error, RuntimeError) else traceback.format_exc()
            print(f"{each.name} failed: {cause}", file=sys.stderr)
            has_failed = True
    return int(has_failed)


def is_output_closed() -> bool:
    """BrokenPipeError can also come from a broker's socket."""
    poll = select.poll()
    poll.register(1, select.POLLERR)
    return bool(poll.poll(0))


@contextmanager
def clean_exit() -> Iterator[None]:
    """A signal or a closed pipe exits through the context managers, which stop the brokers and delete their data."""
    def stop(received: int, _: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # timeout(1) sends it twice.
        sys.exit(128 + received)

    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, stop)
    try:
        try:
            yield
        finally:
            sys.stdout.flush()
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # Python flushes again when it exits.
        sys.exit(128 + signal.SIGPIPE)


def main(words: list[str]) -> int:
    try:
        known = catalog_for_help() if {"-h", "--help", "--list"} & set(words) else catalog()
        sets = {"headline": HEADLINE, "page": page.section_names(page.PAGE), "all": list(known)}
    except ModuleNotFoundError as error:
        sys.exit(f"{error}. `Tests/run python` installs the packages that bench/run needs.")
    except ValueError as error:
        sys.exit(str(error))
    named = list(itertools.takewhile(lambda word: not word.startswith("-"), words))
    names = dict.fromkeys(name for word in named or ["headline"] for name in sets.get(word, [word]))
    experiments = [known[name] for name in names if name in known]
    parser = new_parser(experiments)
    parser.prog, parser.usage = "bench/run", "%(prog)s [EXPERIMENT... | headline | page | all] [OPTION...]"
    parser.description = __doc__
    parser.set_defaults(kafka=os.environ.get("KAFKA_HOME") or None)
    parser.add_argument("--list", action="store_true", help="list the experiments, with estimated durations")
    parser.add_argument("--page", type=Path, nargs="?", const=page.PAGE, metavar="FILE",
                        help="rewrite the sections of this file (default: the performance page and the README)")
    if unknown := [name for name in names if name not in known]:
        parser.error(f"unknown experiment '{unknown[0]}'; see --list")
    flags = parser.parse_args(words[len(named):])
    if flags.list:
        for name, each in known.items():
            smallest = next(title for title, members in sets.items() if name in members)
            print(f"{name:20}{each.minutes:4} min  {smallest:9}{each.method.splitlines()[0]}")
        return 0
    return perform_all(parser, flags, experiments, named, flags.page)
