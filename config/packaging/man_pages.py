"""Writes one compressed man page per command.

Usage: needletail --experimental-dump-help | man_pages.py DIRECTORY VERSION
"""

import gzip
import itertools
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Node = dict[str, Any]

ROOT_OPTIONS = [
    ("--version", "Print the version and the commit. Also works after a command that has no such option of its own."),
    ("--generate-completion-script shell", "Print the completions for bash, zsh or fish."),
]
FILES = [
    ("/etc/needletail/broker.properties", "The configuration of needletail.service."),
    ("/var/lib/needletail", "The service's data. Removing or purging the package keeps it."),
    ("share/doc/needletail/docs", "The manual, under /usr or /usr/local. use/command-line.md lists the exit codes."),
]


def escape(text: str) -> str:
    """Text that roff prints literally, also at the start of a line."""
    special = {"\\": r"\e", "-": r"\-", "'": r"\(aq", '"': r"\(dq", "`": r"\(ga", "~": r"\(ti", "^": r"\(ha"}
    escaped = "".join(special.get(c, c if c.isascii() else rf"\[u{ord(c):04X}]") for c in text)
    return r"\&" + escaped if escaped.startswith(".") else escaped


def words(command: Node) -> list[str]:
    return [*command.get("superCommands", []), command["commandName"]]


def subcommands(command: Node) -> list[Node]:
    return [
        child
        for child in command.get("subcommands", [])
        if child.get("shouldDisplay", True) and child["commandName"] != "help"
    ]


def walk(command: Node) -> Iterator[Node]:
    yield command
    for child in subcommands(command):
        yield from walk(child)


def spelling(argument: Node, names: list[Node]) -> str:
    flags = ", ".join(("--" if name["kind"] == "long" else "-") + name["name"] for name in names)
    value = "" if argument["kind"] == "flag" else rf"\fI{escape(argument['valueName'])}\fR"
    return " ".join(filter(None, [flags and rf"\fB{escape(flags)}\fR", value]))


def synopsis(command: Node, arguments: list[Node]) -> Iterator[str]:
    yield rf"\fB{escape(' '.join(words(command)))}\fR"
    yield r"[\fIoptions\fR]"
    for argument in arguments:
        if argument["kind"] == "positional" or not argument["isOptional"]:
            text = spelling(argument, argument.get("names", [])[-1:]) + (" ..." if argument["isRepeating"] else "")
            yield f"[{text}]" if argument["isOptional"] else text
    if subcommands(command):
        yield r"\fIcommand\fR"


def prose(text: str) -> Iterator[str]:
    """Indented lines are examples or tables, and keep their layout."""
    for paragraph in filter(str.strip, text.split("\n\n")):
        yield ".PP"
        for is_indented, group in itertools.groupby(paragraph.splitlines(), lambda line: line.startswith(" ")):
            lines = [escape(line) for line in group]
            yield from [".nf", *lines, ".fi"] if is_indented else lines


def describe(argument: Node) -> Iterator[str]:
    yield ".TP"
    yield spelling(argument, argument.get("names", []))
    parts = [argument.get("abstract", ""), argument.get("discussion", "")]
    if argument.get("allValues"):
        parts.append(f"One of: {', '.join(argument['allValues'])}.")
    if argument.get("defaultValue") and argument["kind"] != "flag":
        parts.append(f"Default: {argument['defaultValue']}.")
    yield from (escape(line.strip()) for part in parts for line in part.splitlines() if line.strip())


def table(title: str, rows: list[tuple[str, str]]) -> Iterator[str]:
    if rows:
        yield f".SH {title}"
    for term, text in rows:
        yield from [".TP", rf"\fB{escape(term)}\fR", escape(text)]


def page(command: Node, version: str, date: str) -> Iterator[str]:
    name = "-".join(words(command))
    arguments = [argument for argument in command.get("arguments", []) if argument.get("shouldDisplay", True)]
    description, _, examples = command.get("discussion", "").partition("Examples:\n")
    yield f'.TH {escape(name.upper())} 1 {date} "Needletail {version.partition("+")[0]}" "Needletail Manual"'
    yield from [".nh", ".ad l", ".SH NAME", rf"{escape(name)} \- {escape(command['abstract'].rstrip('.'))}"]
    yield from [".SH SYNOPSIS", *synopsis(command, arguments)]
    yield from [".SH DESCRIPTION", escape(command["abstract"]), *prose(description)]
    yield from table(
        "COMMANDS", [("-".join(words(child)) + "(1)", child["abstract"]) for child in subcommands(command)]
    )

    sections: dict[str, list[Node]] = {}
    for argument in arguments:
        title = argument.get("sectionTitle") or ("arguments" if argument["kind"] == "positional" else "options")
        sections.setdefault(title.upper(), []).append(argument)
    for title, members in sections.items():
        yield f".SH {escape(title)}"
        for argument in members:
            yield from describe(argument)

    if examples:
        yield from [".SH EXAMPLES", *list(prose(examples))[1:]]
    if "superCommands" in command:
        yield from [".SH SEE ALSO", rf"\fB{escape('-'.join(command['superCommands']))}\fR(1)"]
    else:
        yield from table("GLOBAL OPTIONS", ROOT_OPTIONS)
        yield from table("FILES", FILES)


def main(directory: Path, version: str) -> None:
    date = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    for command in walk(json.load(sys.stdin)["command"]):
        text = "\n".join(page(command, version, date)) + "\n"
        (directory / f"{'-'.join(words(command))}.1.gz").write_bytes(gzip.compress(text.encode(), mtime=0))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
