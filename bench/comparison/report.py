"""The figures of a run, as a Markdown table under a line that says how they were measured."""

import datetime
import math
import subprocess
import sys
from statistics import median
from typing import NamedTuple

from . import machine
from .options import given
from .programs import KAFKA, ROOT, rabbitmq_home, run
from .warm_up import still_cold


class WithFloor(NamedTuple):
    """A figure of Sapwood, and the least that the same work could cost. The table shows the floor like another broker."""

    value: float
    floor: float


class Results:
    """The figures of each broker, with one value per round."""

    def __init__(self, names, has_cases):
        self.by_broker = {name: {} for name in names}
        self.format = table_of_cases if has_cases else table
        self.origin = origin()

    def record(self, number, name, figures):
        told = []
        floors = {}
        for figure, value in figures.items():
            if isinstance(value, WithFloor):
                value, floors[figure] = value
            self.by_broker.setdefault(name, {}).setdefault(figure, []).append(value)
            told.append(f"{figure} {shown(value)}")
        print(f"round {number}: {name}: {', '.join(told)}", flush=True)
        if floors:
            self.record(number, "floor", floors)

    def text(self, rounds):
        facts = [self.origin, f"{rounds} interleaved rounds; median (min–max)" if rounds > 1 else "one round"]
        if given.brief:
            facts.append("a brief run, whose figures mean nothing")
        elif given.scale != 1:
            facts.append(f"`--scale {given.scale}`")
        if given.awake:
            facts.append("`--awake`")
        facts += [f"{name} was still cold after a warm-up" for name in sorted(still_cold)]
        return f"{'; '.join(facts)}.\n\n{self.format(self.by_broker, list(self.by_broker))}"


def origin():
    """Names the commit, the date and the machine."""
    described = subprocess.run(["git", "describe", "--always", "--dirty", "--abbrev=8"], cwd=ROOT, capture_output=True, text=True)
    commit = described.stdout.strip() or "unknown"
    source = f"A binary given by `--program`, with the suite of commit {commit}" if given.program else f"Commit {commit}"
    kafka = f", Apache Kafka {KAFKA}, {run('java', '-version').splitlines()[0]}" if "kafka" in given.brokers else ""
    rabbitmq = f", RabbitMQ {rabbitmq_home().name.split('-')[-1]}" if "rabbitmq" in given.brokers else ""
    return f"{source}, {datetime.date.today()}; {machine.description()}{kafka}{rabbitmq}"


def shown(value):
    return f"{value:,.0f}" if value >= 999.5 else f"{value:.3g}"


def summary(values):
    """Formats the median, and the range if there are several values."""
    return shown(median(values)) + (f" ({shown(min(values))}–{shown(max(values))})" if len(values) > 1 else "")


def ratio(ours, theirs):
    share = ours / theirs if theirs else math.inf
    return f"{share:.2f}" if share >= 0.1 else f"{share:.1g}"


def table(results, brokers):
    """Formats one row per figure: each broker's median and range, and Sapwood's ratio to the others."""
    figures = list(dict.fromkeys(figure for broker in brokers for figure in results[broker]))
    ours = "sapwood" in brokers
    others = [broker for broker in brokers if broker != "sapwood"] if ours else []
    head = ["", *brokers, *(f"sapwood / {other}" for other in others)]
    rows = [head, ["---"] * len(head)]
    for figure in figures:
        row = [figure]
        for broker in brokers:
            values = results[broker].get(figure)
            row.append(summary(values) if values else "–")
        for other in others:
            both = [results[broker].get(figure) for broker in ("sapwood", other)]
            row.append(ratio(*map(median, both)) if all(both) else "–")
        rows.append(row)
    return markdown(rows)


def table_of_cases(results, brokers):
    """Formats one row per case and broker, for figures that are named "case: figure"."""
    names = [name.split(": ", 1) for broker in brokers for name in results[broker]]
    cases, figures = (list(dict.fromkeys(name[column] for name in names)) for column in (0, 1))
    rows = [["case", "broker", *figures], ["---"] * (len(figures) + 2)]
    for case in cases:
        for broker in brokers:
            cells = [results[broker].get(f"{case}: {figure}") for figure in figures]
            if any(cells):
                rows.append([case, broker, *(summary(values) if values else "" for values in cells)])
    return markdown(rows)


def markdown(rows):
    return "\n".join("| " + " | ".join(row) + " |" for row in rows)


def write(section, report):
    """Replaces a generated section of bench/RESULTS.md, and keeps the hand-written text around it."""
    path, start, end = ROOT / "bench" / "RESULTS.md", f"<!-- {section}: start -->", f"<!-- {section}: end -->"
    text = path.read_text()
    if start not in text:
        sys.exit(f"{path} has no line {start}; run the suite without --write")
    before, rest = text.split(start, 1)
    path.write_text(f"{before}{start}\n{report}\n{end}{rest.split(end, 1)[1]}")
