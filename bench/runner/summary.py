"""The summary that opens the performance page. Its figures are copied from the page's sections."""

from dataclasses import dataclass

START, END = "<!-- summary -->\n", "<!-- end of summary -->"


@dataclass(frozen=True)
class Row:
    title: str
    section: str
    case: str
    figure: str
    is_more_better: bool = False


ROWS = [
    Row("three replicas, default producers, MB/s", "limit", "default", "MB/s", True),
    Row("three replicas, large batches, MB/s", "limit", "bulk", "MB/s", True),
    Row("three replicas, p99 from producer to consumer at 20 MB/s, ms", "limit", "steady", "p99 ms"),
    Row("the same at 200 records/s, ms", "limit", "quiet", "p99 ms"),
    Row("three replicas, disk bytes written per byte at 20 MB/s", "limit", "steady", "disk bytes/byte"),
    Row("three replicas, peak memory of a broker, MB", "limit", "bulk", "peak MB"),
    Row("one broker, one Java producer, 6 partitions, MB/s", "one-broker", "produce, 6 partitions", "MB/s", True),
    Row("one broker with TLS, CPU µs per 200 B record", "production", "TLS, lz4", "CPU µs/record"),
    Row("one broker on a model of AWS's gp3 volume, four producers, MB/s", "volumes", "gp3 model, default", "MB/s",
        True),
    Row("the same with one producer and one partition", "volumes", "gp3 model, single", "MB/s", True),
]


def cells(sections: dict[str, str], row: Row) -> list[str]:
    """Needletail's median and Kafka's. Raises LookupError if the section has no such figures."""
    table = [[cell.strip() for cell in line.split("|")[1:-1]]
             for line in sections[row.section].splitlines() if line.startswith("|")]
    found = [line for line in table if line[:2] == [row.case, row.figure]][:1]
    values = dict(zip(table[0], found[0], strict=True))
    return [values[side].split(" ")[0].removesuffix("†") + "†" * values[side].count("†")
            for side in ("Needletail", "Kafka")]


def table(sections: dict[str, str]) -> str:
    """The better figure is bold, unless they are within 3%. Leaves out the rows that were not measured."""
    lines = ["| | Needletail, with fsync | Kafka, without |", "| --- | ---: | ---: |"]
    for row in ROWS:
        try:
            texts = cells(sections, row)
            values = [float(text.removesuffix("†").replace(",", "")) for text in texts]
        except (LookupError, ValueError):
            continue
        if max(values) > 1.03 * min(values):
            best = values.index((max if row.is_more_better else min)(values))
            texts[best] = f"**{texts[best]}**"
        lines.append(f"| {row.title} | {' | '.join(texts)} |")
    return "\n".join(lines) + "\n"


def replaced(text: str, sections: dict[str, str]) -> str:
    """Returns a text without a summary as it is."""
    before, start, rest = text.partition(START)
    return before + start + table(sections) + rest[rest.index(END):] if start else text
