"""Backlogs that share groups of 1, 10 and 100 members drain from one partition."""

import re
import subprocess
import sys
import time

from ...cgroups import LimitedDisk
from ...loads import bench, command
from ...machine import await_idle_disk
from ...options import fixed, given
from ...programs import background, java, run
from ...warm_up import warm_up

SIZE = 100
# The backlog must outlast each run, so --scale does not change it.
BACKLOG = 30_000_000


def group_sizes():
    return fixed([1, 10, 100], [2])


def fill(broker, records):
    """Writes a backlog in batches of 16 KiB, as Java's producer does."""
    bench(broker, "produce", "-t", "jobs", "-p", 1, "-n", fixed(records, 5000), "-s", SIZE, "--acks", 1, "--batch", "16KiB")
    await_idle_disk()


def drain(broker, name, *arguments):
    """Runs a new group, and returns its figures. The warm-up gives Kafka's members one heartbeat interval to get their partitions."""
    before = broker.cpu()
    length = fixed(["--warmup", "6s", "-d", "6s"], ["-n", 500])
    found = bench(broker, "queue", "-t", "jobs", *length, "--idle-timeout", "20s", *arguments)
    return {
        f"{name}: records/s": found["recordsPerSecond"],
        f"{name}: µs of CPU per record": (broker.cpu() - before) / found["records"] * 1e6,
        f"{name}: s to the first record": found["firstRecordSeconds"],
        f"{name}: MB of anonymous memory": broker.resident("RssAnon") / 1e6,
    }


def drain_with_java(broker, name, members):
    """Runs Kafka's own load test in a new group. Once it is warm, the group's start offset shows its rate."""
    group = f"java-{members}"
    run(*command(broker, "group", "config", "set", group, "share.auto.offset.reset=earliest"))
    tool = java("org.apache.kafka.tools.ShareConsumerPerformance", "--bootstrap-server", broker.address, "--topic", "jobs")
    tool += ["--group", group, "--timeout", 600_000, "--threads", members, "--num-records", BACKLOG]

    def sample(seconds):
        time.sleep(seconds)
        described = subprocess.run(command(broker, "group", "describe", group, "-o", "json"), capture_output=True, text=True)
        start = re.search(r'"start_offset": *(\d+)', described.stdout)
        if client.poll() is not None:
            sys.exit(f"Kafka's load test has ended early, with {client.returncode}")
        return int(start[1]) if start else 0, time.monotonic(), broker.cpu()

    first = 0, time.monotonic(), broker.cpu()
    with background(*tool) as client:
        while (last := sample(1))[0] == 0:
            pass
        if not given.brief:
            first = sample(6)
            last = sample(6)
    records, seconds, cpu = (end - start for start, end in zip(first, last))
    return {f"{name}: records/s": records / seconds, f"{name}: µs of CPU per record": cpu / records * 1e6}


def flat_out(broker, prefix=""):
    """Members accept records as fast as they get them, first with our client and then with Kafka's."""
    fill(broker, BACKLOG)
    warm_up(broker, lambda: drain(broker, "warm-up", "-c", 10))
    runs = [drain(broker, f"{prefix}{count} flat out", "-c", count) for count in group_sizes()]
    # A broker that rounds a fetch up to whole batches gives 600 records for the default of 500. This run asks for 600.
    runs += [drain(broker, f"{prefix}1 flat out, 600 at a time", "-c", 1, "--max-records", 600)]
    runs += [drain_with_java(broker, f"{prefix}Java, {count} flat out", count) for count in group_sizes()]
    return {key: value for figures in runs for key, value in figures.items()}


def working(broker):
    """Members take ten records at a time, and work for 1 ms on each."""
    fill(broker, BACKLOG // 10)
    load = lambda count: drain(broker, f"{count} at 1 ms", "-c", count, "--max-records", 10, "--work", "1ms")
    warm_up(broker, lambda: load(group_sizes()[-1]))
    return {key: value for count in group_sizes() for key, value in load(count).items()}


def limited_disk(trial):
    """Like `flat_out`, on a disk with the limits of a default cloud volume."""
    path = trial.directory / "disk"
    disk = LimitedDisk(trial.cleanup, path, False)
    broker = trial.broker(directory=path).start()
    trial.cleanup.callback(broker.kill)
    disk.limit(broker)
    return flat_out(broker, "limited disk, ")
