"""The cost of accounting, `topic dump` and `topic load`, and the isolation of a tenant's syncs.

The targets are half the load tester's rate for `topic dump` and `topic load`, and three times the quiet p99 for the tenant.
`instructions` needs valgrind, and `dump` needs 15 GB of disk space.
"""

import pathlib
import re
import subprocess
import sys
import time

from ..loads import UNBATCHED, bench, command
from ..machine import await_idle_disk, reset_machine
from ..options import fixed, scaled
from ..programs import background, run

BROKERS = ["sapwood"]
SIZE = 1000


def instructions(trial):
    """Counts the broker's instructions for a request with one record, as the difference between two runs."""
    broker = trial.broker()
    broker.wrapper = ["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"]
    difference = scaled(20_000, 100)
    counts = []
    for requests in (difference // 10, difference + difference // 10):
        broker.start()
        bench(broker, "produce", "-t", f"single-{requests}", "-n", requests, "-s", 100, "--acks", 1, *UNBATCHED, "--in-flight", 1)
        broker.stop()
        counts.append(int(re.findall(r"I\s+refs:\s+([\d,]+)", broker.said())[-1].replace(",", "")))
    return {"instructions per request with one record": (counts[1] - counts[0]) / difference}


def peak_memory(process):
    """Waits for a process, and returns the most bytes that it has held. `ru_maxrss` would include those of this script."""
    peak = 0
    while process.poll() is None:
        if found := re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text()):
            peak = int(found[1]) * 1024
        time.sleep(0.02)
    return peak


def dump(trial):
    """Compares the rates of `topic dump` and `topic load` with those of the load tester, for 5 GB."""
    broker = trial.broker().start()
    count = scaled(5_000_000, 1000)
    file = trial.directory / "dump"
    found = {}
    steps = {
        "bench produce": ["bench", "produce", "-t", "from", "-n", count, "-s", SIZE],
        "bench consume": ["bench", "consume", "-t", "from", "-n", count],
        "topic dump": ["topic", "dump", "from", "--file", file],
        "topic load": ["topic", "load", "to", "--file", file],
    }
    for name, arguments in steps.items():
        reset_machine()
        began, process = time.monotonic(), subprocess.Popen(command(broker, *arguments), stdout=subprocess.DEVNULL)
        peak = peak_memory(process)
        if process.returncode != 0:
            sys.exit(f"{name} has failed")
        found[f"{name}: MB/s"] = count * SIZE / 1e6 / (time.monotonic() - began)
        found[f"{name}: MB of memory"] = peak / 1e6
    return found


def tenant(trial):
    """Measures the p99 of a tenant with one partition, alone and beside one that writes to 1,000. Both wait for the disk."""
    broker = trial.broker().start()
    seconds = fixed(10, 1)
    lead = fixed(4, 1)
    load = ["-t", "quiet", "-r", 200, "-s", SIZE, "--acks", "all", "-d", f"{seconds}s"]
    p99 = lambda: bench(broker, "produce", *load)["aggregatedPublishLatency99pct"]
    run(*command(broker, "topic", "create", "noisy", "-p", fixed(1000, 10)))
    p99()
    await_idle_disk()
    alone = p99()
    noise = ["-t", "noisy", "-r", 5000, "-s", SIZE, "--acks", "all", "--key", "random:100000", "-d", f"{lead + seconds + 2}s"]
    with background(*command(broker, "bench", "produce", *noise)) as others:
        time.sleep(lead)
        beside = p99()
        if others.wait() != 0:
            sys.exit("the noisy tenant has failed")
    return {"p99 alone: ms": alone, "p99 beside 1,000 partitions: ms": beside, "p99, beside by alone": beside / alone}


PARTS = {"instructions": instructions, "dump": dump, "tenant": tenant}
