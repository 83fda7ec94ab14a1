#!/usr/bin/env python3
"""Sends variations of valid requests, and compares the outcomes with Kafka's. See README.md."""

import argparse
import re
import tomllib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import pairwise
from pathlib import Path
from typing import Any

import dialogue
import notation
from protocol import Field

DIRECTORY = Path(__file__).parent / "variations"
MESSAGES = dialogue.read_messages()
OTHER_CONNECTION = "other-connection"
OWN_TAGS = 9000  # Kafka does not know the fields from this tag on.
STRING_BYTES_MAX = 32767
NUMBERS = {"zero": "0", "minus-one": "-1", "negative": "-2", "int32": str(2**31 - 1), "int64": str(2**63 - 1)}

Address = tuple[str, int]
Outcomes = dict[str, str]


@dataclass(frozen=True)
class Variation:
    section: str
    label: str
    commands: tuple[str, ...]
    # The field to change, in the first element of each array on the way.
    path: tuple[Field, ...] = ()
    change: str = ""

    @property
    def name(self) -> str:
        return f"{self.section}: {self.label}"

    def runs_alone(self, is_kafka: bool) -> bool:
        """All variations share the group without a name. In Kafka, a long name can fail a write that they share."""
        if not self.path or self.path[-1].type != "string":
            return False
        if self.change == "empty":
            return self.path[-1].name.startswith("group")
        return is_kafka and self.change == "largest"


def changes(field: Field, version: int) -> list[str]:
    null = ["null"] if version in field.nullable else []
    if field.is_array or field.type == "records":
        return ["repeated", "empty", *null]
    if field.type.startswith("int"):
        return ["zero", "minus-one", "negative", "largest"]
    kinds = {"string": ["empty", "largest"], "bytes": ["empty"], "bool": ["inverted"], "uuid": ["zero"],
             "float64": ["zero", "negative"]}
    return kinds.get(field.type, []) + null


def changed(value: Any, path: tuple[Field, ...], change: str) -> Any:
    field = path[0]
    if len(path) > 1 and field.is_array:
        return [changed(value[0], path[1:], change), *value[1:]]
    if len(path) > 1:
        return value | {path[1].name: changed(value.get(path[1].name, path[1].absent()), path[1:], change)}
    match change:
        case "null":
            return None
        case "inverted":
            return not value
        case "repeated":
            return value and value + value
        case "empty":
            return [] if field.is_array else "" if field.type == "string" else b""
        case "largest" if field.type == "string":
            return (value or "").ljust(STRING_BYTES_MAX, "x")
        case "largest":
            return 2 ** (int(field.type.removeprefix("int")) - 1) - 1
    return bytes(16) if field.type == "uuid" else int(NUMBERS[change])


def paths(field: Field, given: Any, version: int) -> Iterator[tuple[Field, ...]]:
    """`given` is the field's text in the valid request, as a tree."""
    yield (field,)
    if field.is_array and isinstance(given, list) and given:
        yield from ((field, *rest) for rest in paths(field.element, given[0], version))
    elif isinstance(given, dict):
        for inner in (inner for inner in field.fields if version in inner.versions and inner.tag < OWN_TAGS):
            yield from ((field, *rest) for rest in paths(inner, given.get(inner.name), version))


def spellings(value: str) -> dict[str, str]:
    found = {"valid": value, "padded": f" {value} ", "empty": ""}
    if re.fullmatch(r"[\d.]+", value):
        return found | NUMBERS | {"plus": f"+{value}", "leading-zero": f"0{value}", "exponent": f"{value}e0",
                                  "suffix": f"{value}d", "hex": "0x1"}
    return found | {"upper": value.upper(), "lower": value.lower(), "repeated": f"{value},{value}",
                    "comma": f"{value},", "one": "1"}


def parse(command: str) -> tuple[str, int, str, str]:
    """The API, version, fields and filters of the command that is varied."""
    request, _, filters = command.partition(" | ")
    _, api, version, *fields = request.split(" ", 3)
    return api, int(version[1:]), "".join(fields), filters


def variations_of(section: dialogue.Section) -> Iterator[Variation]:
    lines = [line for line, _ in section.entries]
    commands = tuple(line for line in lines if not line.startswith("#"))
    configs = [pair.split("=") for line in lines if line.startswith("# spell:") for pair in line.split()[2:]]
    for name, value in configs:
        for kind, text in spellings(value).items():
            if text != value or kind == "valid":
                spelled = (command.replace("NAME", name).replace("VALUE", f'"{text}"') for command in commands)
                yield Variation(section.title, f"{name}={kind}", tuple(spelled))
    if configs:
        return
    skipped = [line.split()[2] for line in lines if line.startswith("# skip:")]
    api, version, fields, _ = parse(next(command for command in commands if command.startswith("vary ")))
    root = Field("", api, range(0), fields=MESSAGES[api + "Request"].fields)
    yield from (Variation(section.title, label, commands) for label in ("valid", OTHER_CONNECTION))
    for path in paths(root, notation.tree_fields(notation.tokens(fields)), version):
        place = "".join("[]" if outer.is_array else f".{inner.name}" for outer, inner in pairwise(path))
        for change in changes(path[-1], version):
            label = f"{place[1:].replace('[].', '.').replace('[]', '.0')}={change}"
            if not any(fnmatchcase(label, pattern) for pattern in skipped):
                yield Variation(section.title, label, commands, path, change)


def all_variations() -> list[Variation]:
    return [one for section in dialogue.read_sections(DIRECTORY / "requests.txt")[1] for one in variations_of(section)]


class VariedDialogue(dialogue.Dialogue):
    def __init__(self, address: Address, variation: Variation, pause: float) -> None:
        super().__init__(MESSAGES, address)
        self._variation, self._pause, self._is_varying = variation, pause, False

    def do_sleep(self, name: str, seconds: str) -> list[str]:
        return super().do_sleep(name, str(float(seconds) * self._pause))

    def values(self, request: Any, version: int, fields: str) -> dict[str, Any]:
        valid, path = super().values(request, version, fields), self._variation.path
        return changed(valid, path, self._variation.change) if self._is_varying and path else valid

    def outcome(self) -> str:
        """The response to the varied request, and those to the requests after it."""
        responses: list[str] = []
        for command in self._variation.commands:
            self._is_varying = command.startswith("vary ")
            connection = "@client: " if self._is_varying and self._variation.label == OTHER_CONNECTION else ""
            lines = self.run(connection + command.removeprefix("vary "))
            if self._is_varying or responses and lines:
                responses.append(" ".join(" ".join(lines).split()))
        # Without the names of arrays, the record is half as long.
        return re.sub(r"\w+=\[ ?(?={)", "[", " | ".join(responses)).replace("{ ", "{").replace(" }", "}")


def perform(variations: list[Variation], address: Address, is_kafka: bool = False, pause: float = 1) -> Outcomes:
    def run(variation: Variation) -> tuple[str, str]:
        with closing(VariedDialogue(address, variation, pause)) as varied:
            return variation.name, varied.outcome()

    dialogue.wake_up(MESSAGES, address)
    with ThreadPoolExecutor(12) as pool:
        outcomes = dict(pool.map(run, [one for one in variations if not one.runs_alone(is_kafka)]))
    return outcomes | dict(map(run, [one for one in variations if one.runs_alone(is_kafka)]))


def read(name: str) -> Outcomes:
    outcomes, section, labels = Outcomes(), "", list[str]()
    for line in (DIRECTORY / f"{name}.txt").read_text().splitlines():
        if line.startswith("## "):
            section = line[3:]
        elif line.startswith("  "):
            outcomes |= {f"{section}: {label}": line[2:] for label in labels}
        else:
            labels = line.split()
    return outcomes


def write(name: str, outcomes: Outcomes) -> None:
    """Each outcome follows the variations that have it."""
    sections: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for variation in all_variations():
        if variation.name in outcomes:
            sections[variation.section][outcomes[variation.name]].append(variation.label)
    texts = (f"## {title}\n" + "".join(f"{' '.join(labels)}\n  {outcome}\n" for outcome, labels in groups.items())
             for title, groups in sections.items())
    (DIRECTORY / f"{name}.txt").write_text("\n".join(texts))


def explanations(names: Iterable[str]) -> dict[str, list[str]]:
    """For each pattern of differences.toml, those of these variations that it explains."""
    kafka, entries = read("kafka"), tomllib.loads((DIRECTORY / "differences.toml").read_text())["difference"]
    return {pattern: [name for name in names if fnmatchcase(kafka[name] if key == "kafka" else name, pattern)]
            for entry in entries if entry["reason"]
            for key in ("variations", "kafka") for pattern in entry.get(key, ())}


def unexplained(differences: Outcomes) -> list[str]:
    return sorted(set(differences).difference(*explanations(differences).values()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("side", choices=["kafka", "needletail"], help="whose outcomes to record")
    parser.add_argument("--bootstrap", required=True, metavar="HOST:PORT")
    parser.add_argument("--only", default="", metavar="REGEX", help="record only the matching variations")
    options = parser.parse_args()
    host, port = options.bootstrap.rsplit(":", 1)
    chosen = [one for one in all_variations() if re.search(options.only, one.name)]
    outcomes = read(options.side) | perform(chosen, (host, int(port)), options.side == "kafka")
    if options.side == "needletail":
        kafka = read("kafka")
        outcomes = {name: outcome for name, outcome in outcomes.items() if outcome != kafka.get(name, outcome)}
        for name in unexplained(outcomes):
            print(f"{name}\n  Kafka:      {kafka[name]}\n  Needletail: {outcomes[name]}")
    write(options.side, outcomes)


if __name__ == "__main__":
    main()
