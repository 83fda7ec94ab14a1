"""The notation of transcripts: `field=value` with [lists] and {structures}, read into requests and written from answers.

What differs from run to run has a name: `$topic` is a name that only this section uses, `$topic.id` that topic's id,
`m1` the first member id that the server gave out, `p1` the first producer id, `s1` the first fetch session, `now` the section's beginning.
"""

import base64
import hashlib
import re
import secrets
import time

from pathlib import Path

from batches import decode_batches, encode_batch
from protocol import Field, Message

ERRORS = dict(line.split() for line in (Path(__file__).parent / "errors.tsv").read_text().splitlines()[1:])

# What a decent client sends where the schema's default would be of no use.
DEFAULTS = {
    "Produce": dict(acks=-1, timeoutMs=10000),
    "Fetch": dict(maxWaitMs=300, minBytes=1, partitionMaxBytes=1 << 20),
    "ListOffsets": dict(replicaId=-1, timestamp=-1),
    "CreateTopics": dict(numPartitions=1, replicationFactor=1, timeoutMs=10000),
    "DeleteTopics": dict(timeoutMs=10000),
    "DeleteRecords": dict(timeoutMs=10000),
    "CreatePartitions": dict(timeoutMs=10000, assignments=None),
    "InitProducerId": dict(transactionTimeoutMs=60000),
    "JoinGroup": dict(sessionTimeoutMs=30000, rebalanceTimeoutMs=30000, protocolType="consumer",
                      protocols=[dict(name="range", metadata=b"")]),
    "DescribeConfigs": dict(configurationKeys=None),
    "ShareFetch": dict(maxWaitMs=500, minBytes=1, maxRecords=500, batchSize=500),
}
# What a first heartbeat must say.
JOINING = {
    "ConsumerGroupHeartbeat": dict(rebalanceTimeoutMs=30000, topicPartitions=[]),
    "StreamsGroupHeartbeat": dict(rebalanceTimeoutMs=30000, activeTasks=[], standbyTasks=[], warmupTasks=[]),
}
# Numbers that say something when they are 0: left out only when they are -1.
TELLING = re.compile(r"(?i)(offset|partition|partitionIndex|partitionId|^index|epoch|watermark|nodeId|leaderId|brokerId|controllerId"
                     r"|generationId|port|lastSequence)$")
TIMES = re.compile(r"^(timestamp|\w+Timestamp|\w+(Start|Append)TimeMs)$")
# Always the same names, whatever the machine.
PLACES = {"host": "HOST", "clientHost": "HOST", "port": "PORT", "clusterId": "CLUSTER", "logDir": "DIR", "totalBytes": "BYTES",
          "usableBytes": "BYTES", "throttleTimeMs": "SOME"}
UNTOLD = {"finalizedFeaturesEpoch"}
EITHER = {"metadata", "errorMessage", "abortedTransactions", "records", "configs", "subscribedTopicRegex"}  # null or empty: no client tells them apart
NOT_BESIDE_ERRORS = {"highWatermark", "lastStableOffset", "logStartOffset", "topicAuthorizedOperations"}
IN_ORDER = {"replicaNodes", "replicas"}  # all other lists are shown sorted
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
MEMBER_DATA = {"metadata": "Subscription", "memberMetadata": "Subscription", "assignment": "Assignment", "memberAssignment": "Assignment"}


class Names:
    """Both ways between the transcript's names and this run's values."""

    def __init__(self, messages: dict[str, Message]):
        self.messages, self.suffix, self.start = messages, secrets.token_hex(4), int(time.time() * 1000)
        self.values: dict[str, object] = {}  # by name
        self.names: dict[object, str] = {}
        self.times = {self.start}

    def note(self, name: str, value) -> str:
        self.values[name], self.names[value] = value, name
        return name

    def next(self, letter: str, value) -> str:
        """The name of a value that the server chose."""
        if value not in self.names:
            self.note(next(name for name in (f"{letter}{number}" for number in range(1, 1000)) if name not in self.values), value)
        return self.names[value]

    def text(self, word: str) -> str:
        if word in self.values and isinstance(self.values[word], str):
            return self.values[word]
        if many := re.fullmatch(r"(\d+)\*(.)", word):
            return int(many[1]) * many[2]
        return re.sub(r"\$([a-z]\w*)", rf"\1-{self.suffix}", word)

    def shown_text(self, text: str) -> str:
        text = re.sub(rf"\b(\w+)-{self.suffix}", r"$\1", text)
        for value, name in self.names.items():
            if isinstance(value, str) and len(value) > 20:
                text = text.replace(value, name)
        text = re.sub(r"\b1[789]\d{11}\b", "TIME", text)
        return re.sub(r"(.)\1{49,}", lambda many: f"{len(many[0])}*{many[1]}", text)

    def number(self, word: str) -> int:
        if moment := re.fullmatch(r"now([+-]\d+)?", word):
            self.times.add(self.start + int(moment[1] or 0))
            return self.start + int(moment[1] or 0)
        return self.values[word] if word in self.values else int(word, 0)

    def uuid(self, word: str) -> bytes:
        """A word that has no meaning yet stands for an id that nobody else has."""
        if word not in self.values:
            self.note(word, hashlib.md5((word + self.suffix).encode()).digest())
        return self.values[word]

    def member(self, word: str) -> str:
        """The same for members: those of the newer protocols make their ids themselves."""
        if word and word not in self.values:
            id = hashlib.md5((word + self.suffix).encode()).digest()
            self.note(word, "A" + base64.urlsafe_b64encode(id).decode().rstrip("=")[1:])
        return self.values.get(word, "")

    def learn(self, values) -> None:
        """Topic ids, from every answer that tells them beside the names."""
        if isinstance(values, list):
            for value in values:
                self.learn(value)
        elif isinstance(values, dict):
            name, id = values.get("name") or values.get("topicName"), values.get("topicId")
            if name and id and any(id) and id not in self.names:
                label = self.shown_text(name) + ".id"
                self.note(label if label not in self.values else label + "2", id)
            self.learn(list(values.values()))


# --- reading ---

TOKEN = re.compile(r'\s*(?:([\[\]{}=])|"((?:[^"\\]|\\.)*)"|([^\s\[\]{}="]+))')


class Quoted(str):
    """Never `null`, never a name."""


def tokens(text: str) -> list[str]:
    found, at, text = [], 0, text.strip()
    while at < len(text):
        match = TOKEN.match(text, at)
        assert match, f"what is {text[at:]!r}?"
        found.append(Quoted(match[2].replace('\\"', '"').replace("\\\\", "\\")) if match[2] is not None else match[1] or match[3])
        at = match.end()
    return found


def tree(rest: list[str]):
    """The next value: a word, a list or a dictionary."""
    word = rest.pop(0)
    if isinstance(word, Quoted) or word not in "[{":
        return word
    if word == "{":
        return tree_fields(rest)
    items = []
    while rest[0] != "]":
        items.append(tree(rest))
    rest.pop(0)
    return items


def tree_fields(rest: list[str]) -> dict:
    """`name=value` up to the closing brace; a name alone is true."""
    fields = {}
    while rest and rest[0] != "}":
        name = rest.pop(0)
        if rest and rest[0] == "=":
            rest.pop(0)
            fields[name] = tree(rest)
        else:
            fields[name] = "true"
    del rest[:1]
    return fields


def read_values(message: Message, version: int, text: str, names: Names) -> dict:
    api, given = message.name.removesuffix("Request"), tree_fields(tokens(text))
    defaults = DEFAULTS.get(api, {}) | (JOINING.get(api, {}) if given.get("memberEpoch") == "0" else {})
    return read_fields(message.fields, version, given, names, defaults)


def read_fields(fields: list[Field], version: int, given: dict, names: Names, defaults: dict) -> dict:
    known = {one.name: one for one in fields if version in one.versions}
    assert not given.keys() - known.keys(), f"version {version} has no {given.keys() - known.keys()}, but {list(known)}"
    values = {name: defaults[name] for name in known if name in defaults}
    return values | {name: read_value(known[name], version, value, names, defaults) for name, value in given.items()}


def read_value(one: Field, version: int, given, names: Names, defaults: dict):
    if given == "null" and not isinstance(given, Quoted):
        return None
    if one.is_array:
        return [read_value(one.element, version, item, names, defaults) for item in given]
    if one.fields:
        return read_fields(one.fields, version, given, names, defaults)
    if one.type == "records":
        return read_records(given, names)
    if one.type == "bytes" and isinstance(given, dict):
        message = names.messages["ConsumerProtocol" + MEMBER_DATA[one.name]]
        version = int(given.pop("version", 3))
        return version.to_bytes(2, "big") + message.encode(read_fields(message.fields, version, given, names, {}), version)
    if one.type == "bool":
        return given == "true"
    if one.type == "uuid":
        return names.uuid(given)
    if one.name == "memberId":
        return names.member(given)
    if one.type in ("string", "bytes"):
        return names.text(given) if one.type == "string" else names.text(given).encode()
    return float(given) if one.type == "float64" else names.number(given)


def read_records(given, names: Names) -> bytes:
    """`[a key:b]` is one batch, `{producerId=p1 ... records=[a]}` too, `[{... records=[a]} {... records=[b]}]` are two."""
    if isinstance(given, list) and not any(isinstance(item, dict) and "records" in item for item in given):
        given = {"records": given}
    out = b""
    for batch in given if isinstance(given, list) else [given]:
        numbers = {name: value == "true" if value in ("true", "false") else names.number(value)
                   for name, value in batch.items() if name != "records"}
        out += encode_batch(numbers | {"records": [read_record(record, names) for record in batch["records"]]})
    return out


def read_record(given, names: Names) -> dict:
    if not isinstance(given, dict):
        key, colon, value = given.partition(":")
        given = {"key": key, "value": value} if colon else {"value": key}
    data = {part: None if given.get(part, "null") == "null" else names.text(given[part]).encode() for part in ("key", "value")}
    headers = [(name.encode(), names.text(value).encode()) for name, value in given.get("headers", {}).items()]
    return data | {"headers": headers, "timestamp": names.number(given.get("timestamp", "now"))}


# --- showing ---
# An answer becomes items: `name=word`, or (opening, items, closing) where it may be broken into lines.

def flat(items: list) -> str:
    return " ".join(item if isinstance(item, str) else item[0] + flat(item[1]) + item[2] for item in items)


def lines(items: list, width: int = 148) -> list[str]:
    """In one line, or the longest parts on lines of their own."""
    out = [""]
    for item in items:
        text = flat([item])
        while not isinstance(item, str) and len(item[1]) == 1 and not isinstance(item[1][0], str):
            item = item[0] + item[1][0][0], item[1][0][1], item[1][0][2] + item[2]  # [{ ... }] breaks once
        if len(out[-1]) + len(text) < width:
            out[-1] += " " * bool(out[-1]) + text
        elif isinstance(item, str) or len(text) < width:
            out.append(text)
        else:
            out += [item[0], *("  " + line for line in lines(item[1], width - 2)), item[2], ""]
    return [line for line in out if line]


def natural(item) -> list:
    """Sorts 2 before 10."""
    return [(0, int(part), "") if part.isdigit() else (1, 0, part) for part in re.split(r"(\d+)", flat([item]))]


def word(text: str) -> str:
    if re.fullmatch(r'[^\s\[\]{}="]+', text) and text != "null":
        return text
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", " ") + '"'


class Choice:
    """What stands behind `|`: fields to show beside errors, `-fields` to leave out, `~text` for only those elements that say it."""

    def __init__(self, words: list[str]):
        self.shown = {one for one in words if one[0] not in "-~"}
        self.hidden = {one[1:] for one in words if one[0] == "-"} | UNTOLD
        self.texts = [one[1:] for one in words if one[0] == "~"]


def show_values(message: Message, version: int, values: dict, names: Names, choice: Choice) -> list:
    names.learn(values)
    return show_fields(message.fields, version, values, names, choice, not choice.shown)


def show_fields(fields, version, values, names, choice, whole) -> list:
    items = []
    for one in fields:
        if one.name not in values or one.name in choice.hidden or values.get("errorCode") and one.name in NOT_BESIDE_ERRORS:
            continue
        value, wanted = values[one.name], whole or one.name in choice.shown | {"errorCode"}
        if one.fields and value:
            inner = [show_fields(one.fields, version, item, names, choice, wanted)
                     for item in (value if one.is_array else [value])]
            inner = [("{", item, "}") for item in inner if item or wanted]
            if one.is_array and (inner or wanted):
                for text in choice.texts:
                    if any(text in flat([item]) for item in inner) or text not in flat(items):
                        inner = [item for item in inner if text in flat([item])]
                if inner:
                    items.append((one.name + "=[", sorted(inner, key=natural), "]"))
            elif inner and (inner[0][1] or version in one.nullable):
                items.append((one.name + "={", inner[0][1], "}"))
        elif wanted and value != silence(one, version) and not (one.name in EITHER and not value):
            items.append(show(one, value, names))
    return items


def silence(one: Field, version: int):
    """The value that an answer does not mention."""
    if version in one.nullable:
        return None
    return -1 if one.type.startswith("int") and TELLING.search(one.name) else one.absent()


def show(one: Field, value, names: Names):
    if value is None:
        return f"{one.name}=null"
    if one.name == "errorCode":
        return "!" + ERRORS[str(value)]
    if one.type == "bool":
        return one.name if value else f"{one.name}=false"
    if one.type == "records":
        return one.name + "=[", [show_batch(batch, names) for batch in decode_batches(value)], "]"
    if one.type == "bytes":
        return show_bytes(one, value, names)
    if one.is_array:
        shown = [show(one.element, item, names).partition("=")[2] for item in value]
        return one.name + "=[", shown if one.name in IN_ORDER else sorted(shown, key=natural), "]"
    return f"{one.name}={show_scalar(one, value, names)}"


def show_scalar(one: Field, value, names: Names) -> str:
    if one.name in PLACES:
        return PLACES[one.name]
    if one.name.endswith("rrorCode"):
        return ERRORS[str(value)]
    if one.type == "uuid":
        return names.next("id", value)
    if one.name in ("memberId", "leader") and value:
        return word(names.shown_text(names.next("m", value)))
    if one.type == "string":
        return word(names.shown_text(value))
    if one.name.lower().endswith("producerid") and value >= 0:
        return names.next("p", value)
    if one.name == "sessionId":
        return names.next("s", value)
    if TIMES.match(one.name):
        return show_time(value, names)
    return str(value)


def show_time(value: int, names: Names) -> str:
    """A time that the section sent is known exactly."""
    if value in names.times:
        return f"now{value - names.start:+}".removesuffix("+0")
    return "now" if abs(value - names.start) < 600_000 else str(value)


def show_bytes(one: Field, value: bytes, names: Names):
    if one.name in MEMBER_DATA and value[:1] == b"\0":
        message, version = names.messages["ConsumerProtocol" + MEMBER_DATA[one.name]], value[1]
        return one.name + "={", show_fields(message.fields, version, message.decode(value[2:], version), names, Choice([]), True), "}"
    return f"{one.name}={word(names.shown_text(value.decode(errors='backslashreplace')))}"


def show_batch(batch: dict, names: Names):
    if "cut" in batch:
        return "cut"
    items = [f"baseOffset={batch['baseOffset']}"]
    if batch["leaderEpoch"]:
        items.append(f"leaderEpoch={batch['leaderEpoch']}")
    if batch["producerId"] >= 0:
        items += [f"producerId={names.next('p', batch['producerId'])}", f"producerEpoch={batch['producerEpoch']}"]
        items += [f"baseSequence={batch['baseSequence']}"] * (batch["baseSequence"] >= 0)
    items += [flag for flag in ("transactional", "appendTime") if batch[flag]]
    if batch["control"]:
        return "{", items + [f"control={batch['marker']}"], "}"
    if batch["codec"]:
        return "{", items + [f"codec={CODECS[batch['codec']]}"], "}"
    offsets = [record["offset"] for record in batch["records"]]
    if offsets != list(range(batch["baseOffset"], batch["baseOffset"] + batch["lastOffsetDelta"] + 1)):
        items += [("offsets=[", [str(offset) for offset in offsets], "]")]
    return "{", items + [("records=[", [show_record(record, batch, names) for record in batch["records"]], "]")], "}"


def show_record(record: dict, batch: dict, names: Names):
    key, value = (None if record[part] is None else names.shown_text(record[part].decode(errors="backslashreplace"))
                  for part in ("key", "value"))
    time = "now" if batch["appendTime"] else show_time(record["timestamp"], names)
    if record["headers"] or time != "now" or ":" in (key or "") + (value or ""):
        items = [f"{name}={'null' if part is None else word(part)}" for name, part in (("key", key), ("value", value)) if part is not None]
        items += [f"timestamp={time}"] * (time != "now")
        items += [("headers={", [f"{name.decode()}={word((part or b'').decode())}" for name, part in record["headers"]], "}")] * bool(record["headers"])
        return "{", items, "}"
    text = "null" if value is None else value
    return word(text if key is None else f"{key}:{text}") if (key or value) else text or '""'
