"""Renders the manual's lists of commands and HTTP routes."""

import re
import textwrap
from collections.abc import Iterator
from typing import Any

Node = dict[str, Any]

CONNECTION_FLAGS = {"bootstrap", "command-config", "profile", "X", "request-timeout"}


def walk(command: Node) -> Iterator[tuple[str, Node]]:
    yield " ".join([*command.get("superCommands", []), command["commandName"]]), command
    for child in command.get("subcommands", []):
        if child["commandName"] != "help":
            yield from walk(child)


def markdown(text: str) -> str:
    """Sets quoted text, flags, and words that Markdown would interpret as code."""
    pattern = r"(?<!\w)'([^']+)'(?!\w)|((?<![\w-])--[a-z][\w-]*|[^\s(']*[*<$\\_](?:\S*[^\s.,;:)])?)"
    return re.sub(pattern, lambda match: f"`{match[1] or match[2]}`", text)


def flags(argument: Node) -> set[str]:
    return {name["name"] for name in argument.get("names", [])}


def option_row(argument: Node) -> str:
    names = ", ".join(("--" if name["kind"] == "long" else "-") + name["name"] for name in argument.get("names", []))
    value = "" if argument["kind"] == "flag" else argument["valueName"].upper()
    parts = [argument.get("abstract", ""), argument.get("discussion", "")]
    if argument.get("allValues"):
        parts.append(f"One of: {', '.join(argument['allValues'])}.")
    if argument.get("defaultValue") and argument["kind"] != "flag":
        parts.append(f"(default: {argument['defaultValue']})")
    if not argument["isOptional"]:
        parts.append("Required.")
    cells = ["`" + f"{names} {value}".strip() + "`", markdown(" ".join(" ".join(parts).split()))]
    return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |"


def with_inversions_explained(arguments: list[Node]) -> Iterator[Node]:
    """The parser gives `--no-X` the help text of `--X`."""
    texts = {f"no-{name}": one.get("abstract") for one in arguments for name in flags(one)}
    for one in arguments:
        inverted = [name[3:] for name in flags(one) if name in texts and texts[name] == one.get("abstract")]
        yield one | {"abstract": f"The opposite of --{inverted[0]}."} if inverted else one


def option_table(rows: list[str]) -> str:
    return "\n".join(["| argument | meaning |", "| --- | --- |", *rows])


def command_section(name: str, command: Node, connection: list[str]) -> Iterator[str]:
    yield f"{'#' * len(name.split())} {name}"
    description, *examples = re.split(r"Examples?:\n", command.get("discussion", ""))
    for paragraph in filter(str.strip, [command["abstract"], *description.split("\n\n")]):
        yield markdown(paragraph.strip())
    for example in examples:
        yield f"```sh\n{textwrap.dedent(example).strip()}\n```"
    shown = [one for one in command["arguments"] if one["shouldDisplay"] and "help" not in flags(one)]
    rows = [option_row(one) for one in with_inversions_explained(shown)]
    if set(connection) <= set(rows):
        yield "Takes the [connection options](#connection-options)."
        rows = [row for row in rows if row not in connection]
    if rows:
        yield option_table(rows)


def commands(root: Node) -> str:
    """`root` is the command that --experimental-dump-help describes."""
    shown = {name: command for name, command in walk(root) if command is not root and command["shouldDisplay"]}
    connection = [
        option_row(one) for one in shown["needletail topic list"]["arguments"] if flags(one) & CONNECTION_FLAGS
    ]
    index = [
        f"| [{command['commandName']}](#{name.replace(' ', '-')}) | {markdown(command['abstract'])} |"
        for name, command in shown.items()
        if len(command["superCommands"]) == 1
    ]
    blocks = ["\n".join(["| command | purpose |", "| --- | --- |", *index])]
    blocks += ["## Connection options", option_table(connection)]
    for name, command in shown.items():
        blocks += command_section(name, command, connection)
    return "\n\n".join(blocks)


def routes(openapi: Node) -> str:
    rows = [
        f"| `{method.upper()} {openapi['servers'][0]['url']}{path}` | {markdown(operation['summary'])} |"
        for path, operations in openapi["paths"].items()
        for method, operation in operations.items()
        if method != "parameters"
    ]
    return "\n".join(["| route | purpose |", "| --- | --- |", *rows])
