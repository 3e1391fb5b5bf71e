"""Measures Sapwood beside Apache Kafka, in interleaved rounds, and prints a table.

Compare only results of the same run, because the load on a machine varies from hour to hour. Programs are built and
installed in cargo's target directory, and every broker listens on loopback only. `bench/compare SUITE --help`
describes a suite and the options.
"""

import argparse
import contextlib
import importlib
import pathlib
import pkgutil
import resource
import shutil
import signal
import sys
import tempfile

from . import machine, report, suites
from .options import fixed, given
from .programs import TARGET
from .trial import Trial

SUITES = {one.name: importlib.import_module(f"{suites.__name__}.{one.name}") for one in pkgutil.iter_modules(suites.__path__)}


def main():
    suite = parse()
    # Unwind on SIGTERM too, so that brokers stop and disks are unmounted.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    results = report.Results(given.brokers, getattr(suite, "HAS_CASES", False))
    TARGET.mkdir(exist_ok=True)
    with contextlib.ExitStack() as cleanup:
        directory = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(dir=TARGET, prefix="bench-")))
        if given.awake:
            machine.keep_awake(cleanup)
        whole_runs = [Trial(name, directory / name, cleanup) for name in given.brokers]
        for number in range(1, given.rounds + 1):
            run_round(suite, number, whole_runs, results)
    text = results.text(given.rounds)
    print(f"\n{text}")
    if given.write:
        report.append(suite.__doc__, text)


def run_round(suite, number, whole_runs, results):
    """Runs each part on each broker in turn."""
    for part in given.only:
        for whole_run in whole_runs:
            directory = whole_run.directory / f"{part}-{number}"
            with contextlib.ExitStack() as cleanup:
                if given.logs:
                    cleanup.callback(copy_logs, directory, given.logs / f"{whole_run.name}-{directory.name}")
                figures = suite.PARTS[part](Trial(whole_run.name, directory, cleanup, whole_run))
            results.record(number, whole_run.name, figures)
            if not getattr(suite, "KEEPS_FILES", False):
                shutil.rmtree(directory)


def copy_logs(trial: pathlib.Path, target: pathlib.Path) -> None:
    """Copies the log of each broker of a trial, and names it after the broker's directory."""
    target.mkdir(parents=True, exist_ok=True)
    for log in trial.glob("*/broker.log"):
        shutil.copyfile(log, target / f"{log.parent.name}.log")


def parse():
    """Parses the command line into `given`, and returns the suite."""
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(prog="bench/compare", description=__doc__, formatter_class=raw)
    choices = parser.add_subparsers(dest="suite", metavar="SUITE", title="suites", required=True)
    for name, suite in SUITES.items():
        summary = suite.__doc__.splitlines()[0]
        add_options(choices.add_parser(name, help=summary, description=suite.__doc__, formatter_class=raw), suite)
    parser.parse_args(namespace=given)
    suite = SUITES[given.suite]
    earlier = ["earlier"] if given.earlier else []
    known = [*suite.BROKERS, *earlier]
    given.brokers = given.brokers or known
    given.only = given.only or fixed(suite.PARTS, getattr(suite, "BRIEF_PARTS", suite.PARTS))
    given.rounds = given.rounds or fixed(getattr(suite, "ROUNDS", 3), 1)
    if set(given.brokers) - set(known):
        parser.error(f"{given.suite} measures only {', '.join(suite.BROKERS)}, and earlier if --earlier names it")
    for part in given.only:
        try:
            suite.PARTS[part]
        except KeyError:
            parser.error(f"{given.suite} has no part {part}; see bench/compare {given.suite} --help")
    return suite


def add_options(parser, suite):
    names = lambda text: text.split(",")
    path = lambda text: pathlib.Path(text).absolute()
    option = parser.add_argument
    option("--brokers", type=names, metavar="A,B", help=f"some of: {', '.join(suite.BROKERS)}, earlier")
    option("--only", type=names, metavar="A,B", help=f"some of the parts: {', '.join(suite.PARTS)}")
    option("--rounds", type=int, metavar="N", help=f"default: {getattr(suite, 'ROUNDS', 3)}")
    option("--scale", type=float, default=1.0, help="the fraction of each load to send")
    option("--program", type=path, metavar="PATH", help="the Sapwood binary; default: build it in the release profile")
    option("--null-broker", type=path, metavar="PATH", help="the null broker; default: build it in the release profile")
    option("--earlier", type=path, metavar="PATH", help="another Sapwood binary, which is measured as the broker `earlier`")
    option("--logs", type=path, metavar="DIR", help="keep the brokers' logs in this directory, even if the run fails")
    option("--awake", action="store_true", help="keep the processors from sleeping, with loops of idle priority")
    mode = parser.add_mutually_exclusive_group().add_argument
    mode("--brief", action="store_true", help="only check that the suite works: one tiny round, whose figures mean nothing")
    mode("--write", action="store_true", help="add the table to bench/results/SUITE.md")
