"""Checks the manual's generated lists, and that the command lines in it and in --help exist. Runs none of them."""

import json
import os
import re
import shlex

import pytest

from Support.broker import ROOT, needletail
from Support.formats.reference_pages import commands, routes, walk

FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
# The binary in command position, unlike `--product needletail`. The ready line is output, not a command.
INVOCATION = re.compile(
    r"(?:^|[|;&(]|\b(?:do|then|if|until|while|exec|sudo|time) )"
    r" *(?:\$ )?(?:\w+=\S* +)*(?:\S*/)?needletail +(?! |ready\b)(?=(.*))",
    re.MULTILINE,
)
# The help dump omits these.
ROOT_FLAGS = ["--version", "--generate-completion-script", "--experimental-dump-help"]


@pytest.fixture(scope="module")
def root():
    return json.loads(needletail("--experimental-dump-help").stdout)["command"]


def shell_text(markdown):
    blocks = [body for language, body in FENCE.findall(markdown) if language in ("", "sh", "bash", "console", "ini")]
    spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", FENCE.sub("", markdown))]
    return "\n".join(blocks + spans)


def invocations(text):
    """The arguments of each needletail command, up to the next shell operator."""
    for rest in INVOCATION.findall(text.replace("\\\n", " ")):
        words = []
        lexer = shlex.shlex(rest, posix=True, punctuation_chars=True)
        lexer.whitespace_split = True
        for word in lexer:
            if re.fullmatch(r"[();<>|&]+", word):
                break
            words.append(word.strip("[]"))
        yield words


def unknown_word(root, arguments):
    command, words = root, iter(arguments)
    for word in words:
        if word == "--" or (command is root and word in ROOT_FLAGS):
            break
        if re.match(r"--?[A-Za-z]", word):
            if default := command.get("defaultSubcommand"):
                command = next(child for child in command["subcommands"] if child["commandName"] == default)
            kinds = {
                ("--" if name["kind"] == "long" else "-") + name["name"]: argument["kind"]
                for argument in command["arguments"]
                for name in argument.get("names", [])
            }
            if word.split("=")[0] not in kinds:
                return word
            if kinds.get(word) == "option":
                next(words, None)
        elif "subcommands" in command and word not in ("COMMAND", "..."):
            command = next((child for child in command["subcommands"] if child["commandName"] == word), None)
            if command is None:
                return word
    return None


def mistakes(root, text):
    return [(word, shlex.join(words)) for words in invocations(text) if (word := unknown_word(root, words))]


def check_generated(page, name, text):
    file = ROOT / "docs/reference" / page
    before, marker, rest = file.read_text().partition(f"<!-- generated: {name} -->\n")
    current = f"{before}{marker}{text}\n{rest[rest.index('<!-- end generated -->') :]}"
    if os.environ.get("UPDATE_DOCS") == "1":
        file.write_text(current)
    assert file.read_text().splitlines() == current.splitlines(), f"{page} is stale. Run this test with UPDATE_DOCS=1."


def test_the_list_of_commands_is_current(root):
    check_generated("cli.md", "commands", re.sub(r"(?<=/needletail-bench-)\d+", "PID", commands(root)))


def test_the_list_of_routes_is_current():
    openapi = json.loads((ROOT / "Sources/Server/CAssets/openapi.json").read_text())
    check_generated("http-api.md", "routes", routes(openapi))


@pytest.mark.parametrize("page", [ROOT / "README.md", *sorted(ROOT.glob("docs/*/*.md"))], ids=lambda page: page.name)
def test_the_manual_uses_only_existing_commands_and_flags(root, page):
    assert mistakes(root, shell_text(page.read_text())) == []


def test_every_command_has_valid_examples_in_its_help(root):
    for name, command in walk(root):
        text = command.get("discussion", "")
        assert "subcommands" in command or any(invocations(text)), f"{name} has no example"
        assert mistakes(root, "\n".join([text, *re.findall(r"'(needletail [^']*)'", text)])) == [], name


@pytest.mark.parametrize(
    ("markdown", "expected"),
    [
        ("Run `needletail topic\nmake orders`.", ["make"]),
        ("`needletail topic list [--follow]`", ["--follow"]),
        ("```sh\nseq 3 | A=1 bin/needletail produce t \\\n  --ack=1 && needletail dev -x\n```", ["--ack=1", "-x"]),
        ('```sh\nID="$(needletail format --uuid)"\n```', ["--uuid"]),
        ("```sh\nneedletail consume t --from -3 -F | tail -n 1  # --other\n```", []),
        ("`swift build --product needletail -c release` and `needletail ready id=1`", []),
    ],
)
def test_the_check_finds_mistakes_and_nothing_else(root, markdown, expected):
    assert [word for word, _ in mistakes(root, shell_text(markdown))] == expected
