"""An experiment's figures, their statistics, and their form as Markdown."""

import json
import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from statistics import median
from typing import Any

NEEDLETAIL, CACHING, BASELINE, KAFKA = "Needletail", "`write.caching`", "baseline", "Kafka"
INTERVAL_SAMPLES_MIN = 6  # With fewer, even the range has less than 95% confidence.
Figures = dict[str, float]


def percentile(values: Sequence[float], percent: float) -> float:
    """By nearest rank."""
    return sorted(values)[max(0, math.ceil(round(len(values) * percent / 100, 6)) - 1)]


def latencies(seconds: Sequence[float]) -> Figures:
    return {f"p{percent} ms": 1000 * percentile(seconds, percent) for percent in (50, 99)}


def median_interval(values: Sequence[float]) -> tuple[float, float]:
    """With 95% confidence. The number of values below the true median is binomial, whatever their distribution."""
    count, skipped = len(values), 0
    while sum(math.comb(count, below) for below in range(skipped + 2)) / 2**count <= 0.025:
        skipped += 1
    return sorted(values)[skipped], sorted(values)[-1 - skipped]


def number(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 100 else f"{round(value, 4):.3g}"


def summary(values: Sequence[float], bounds: tuple[float, float] | None = None) -> str:
    low, high = map(number, bounds or (min(values), max(values)))
    return number(median(values)) + (f" ({low} to {high})" if low != high else "")


def grid(labels: list[str], columns: list[str], rows: Iterable[list[str]]) -> str:
    lines = [labels + columns, ["---"] * len(labels) + ["---:"] * len(columns), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in line) + " |" for line in lines)


class Table:
    """Holds each side's value in each round, by case and figure. Ratios have the first side as their numerator."""

    def __init__(self, save: Callable[[dict[str, Any]], None] | None = None) -> None:
        """`save` receives each sample as it is added."""
        self._save = save
        self._rows: dict[tuple[str, str], dict[str, list[float]]] = defaultdict(dict)
        self._details: set[tuple[str, str]] = set()
        self._notes: dict[tuple[str, str], set[str]] = defaultdict(set)
        self._charts: list[str] = []
        self._has_intervals = False

    def add(self, case: str, figures: Mapping[str, float], side: str = NEEDLETAIL, details: Iterable[str] = (),
            saved: dict[str, Any] | None = None) -> None:
        """The figures named in `details` stay off the page. `saved` has further fields for --json."""
        for figure, value in figures.items():
            self._rows[case, figure].setdefault(side, []).append(value)
        self._details |= {(case, figure) for figure in details}
        count = max(len(self._rows[case, figure][side]) for figure in figures)
        if self._save:
            self._save({"case": case, "round": count, "side": side, "figures": figures} | (saved or {}))

    def note(self, case: str, side: str, text: str) -> None:
        """Marks the side's figures and ratios as no fair comparison."""
        self._notes[case, side].add(text)

    def chart(self, *figures: str) -> None:
        self._charts += figures

    def use_confidence_intervals(self) -> None:
        self._has_intervals = True

    def has_figures(self) -> bool:
        return bool(self._rows)

    def median(self, case: str, figure: str, side: str) -> float:
        return median(self._rows[case, figure][side])

    def markdown(self, for_page: bool = False) -> str:
        """The page describes one build, so it omits the baseline."""
        keys = [key for key in self._rows if not (for_page and key in self._details)]
        cases, figures = (list(dict.fromkeys(key[index] for key in keys)) for index in (0, 1))
        keys.sort(key=lambda key: cases.index(key[0]))
        sides = list(dict.fromkeys(s for key in keys for s in self._rows[key] if not (for_page and s == BASELINE)))
        sides.sort(key=lambda side: side != NEEDLETAIL)
        if len(sides) == 1 and len(keys) == len(cases) * len(figures) and len(figures) <= 6:
            rows = [[case, *(self._cell(case, figure, sides[0]) for figure in figures)] for case in cases]
            blocks = [grid([sides[0]], figures, rows)]
        else:
            ratios = [(sides[0], side) for side in sides[1:] if side != CACHING]
            ratios += [(CACHING, KAFKA)] if {CACHING, KAFKA} <= set(sides) else []
            rows = [[*key, *(self._cell(*key, s) for s in sides), *(self._ratio(*key, *r) for r in ratios)]
                    for key in keys]
            blocks = [grid(["case", "figure"], sides + [" / ".join(ratio) for ratio in ratios], rows)]
        blocks += [f"† {case}, {side}: {'; '.join(sorted(texts))}."
                   for (case, side), texts in self._notes.items() if side in sides]
        blocks += [self._chart(figure, keys, sides) for figure in self._charts if for_page and figure in figures]
        return "\n\n".join(blocks)

    def _mark(self, case: str, *sides: str) -> str:
        return "†" if any((case, side) in self._notes for side in sides) else ""

    def _cell(self, case: str, figure: str, side: str) -> str:
        values = self._rows[case, figure].get(side)
        return summary(values) + self._mark(case, side) if values else ""

    def _ratio(self, case: str, figure: str, *sides: str) -> str:
        above, below = (self._rows[case, figure].get(side, []) for side in sides)
        if not above or len(above) != len(below) or not all(below):
            return ""
        ratios = [a / b for a, b in zip(above, below, strict=True)]
        return summary(ratios, median_interval(ratios) if self._has_intervals else None) + self._mark(case, *sides)

    def _chart(self, figure: str, keys: list[tuple[str, str]], sides: list[str]) -> str:
        bars = {f"{case}: {side.strip('`')}{self._mark(case, side)}".replace('"', "'"): round(median(values), 2)
                for case, name in keys for side, values in self._rows[case, name].items()
                if name == figure and side in sides}
        return (f"```mermaid\nxychart-beta horizontal\n  x-axis {json.dumps(list(bars), ensure_ascii=False)}\n"
                f'  y-axis "{figure}" 0 --> {math.ceil(max(bars.values()))}\n  bar {list(bars.values())}\n```')
