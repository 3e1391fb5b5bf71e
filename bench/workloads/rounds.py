"""Runs the same `sapwood bench` measurements on several brokers in turn, and prints their medians side by side."""

import argparse
import json
import pathlib
import statistics
import tempfile

from . import brokers


def options(description):
    """Parses the options that these scripts share."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--brokers", default="sapwood,kafka")
    parser.add_argument("--program", type=pathlib.Path)
    parser.add_argument("--only", help="one part, by the name of its function")
    given = parser.parse_args()
    given.program = given.program or brokers.built("sapwood")
    return given


def bench(program, reached, what, *arguments):
    """Runs a load, and returns its result as JSON."""
    with tempfile.NamedTemporaryFile() as result:
        brokers.run(program, *reached, "bench", what, *map(str, arguments), "--no-panel", "--json", result.name)
        return json.loads(pathlib.Path(result.name).read_text())


def play(given, kinds, measured):
    """Calls `measured` for each kind of broker in each round, with a new directory, and prints the table."""
    names, rows = given.brokers.split(","), {}
    for _ in range(given.rounds):
        for name in names:
            with tempfile.TemporaryDirectory() as directory:
                for what, value in measured(kinds[name], pathlib.Path(directory), given.only).items():
                    rows.setdefault(what, {}).setdefault(name, []).append(value)
    columns = [*names, f"{names[0]} / {names[1]}"] if len(names) == 2 else names
    print("|  |", " | ".join(columns), "|\n|" + " --- |" * (len(columns) + 1))
    for what, values in rows.items():
        medians = [statistics.median(values[name]) for name in names]
        cells = [f"{float(f'{median:.3g}'):,.10g}" for median in medians]
        ratio = [f"{medians[0] / medians[1]:.2g}"] if len(names) == 2 else []
        print("|", what, "|", " | ".join(cells + ratio), "|")
