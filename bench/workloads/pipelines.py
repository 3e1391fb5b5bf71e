"""Workloads of log pipelines, run with `sapwood bench`: very many topics, and a consumer that returns after an hour."""

import json
import os
import signal
import subprocess

from .brokers import GB, TARGET, built, level_ground, run
from .lifetime import wait_for

SAPWOOD = TARGET / "release" / "sapwood"
TOPICS, SIZE = 1000, 1000
RATE, BACKLOG_SECONDS, QUIET_SECONDS = 5000, 3600, 540
OFTEN = ["--reporting-interval", "1h"]


def begin(broker):
    built("sapwood")
    level_ground()
    broker.begin(lambda: wait_for(broker, 0))


def measured(broker, name, *words):
    """Runs `sapwood bench`. Returns its result, and the broker's CPU time during the run."""
    result, before = broker.directory / f"{name}.json", broker.cpu()
    run(SAPWOOD, "bench", *map(str, words), "-b", f"127.0.0.1:{broker.port}", "--json", result, *OFTEN)
    return json.loads(result.read_text()), broker.cpu() - before


def topics(broker, scale):
    """Produces to 1,000 single-partition topics: one record per second each, then at full speed; with and without syncs."""
    begin(broker)
    figures = {}
    for label, settings in (("synced", broker.sync), ("unsynced", broker.nosync)):
        driver = broker.directory / f"{label}.yaml"
        lines = "".join(f"  {key}={value}\n" for key, value in settings.items())
        driver.write_text(f"name: {broker.name}\ntopicConfig: |\n{lines or '  cleanup.policy=delete'}\n")
        workload = broker.directory / "topics.yaml"
        for what, rate, minutes in (("a record a second", TOPICS, 0.5), ("full speed", 0, 0.25)):
            workload.write_text(
                f"name: {TOPICS} topics\ntopics: {TOPICS}\npartitionsPerTopic: 1\nmessageSize: {SIZE}\nproducersPerTopic: 1\n"
                f"producerRate: {rate}\nwarmupDurationMinutes: 0.1\ntestDurationMinutes: {minutes * scale}\n"
            )
            # A thousand producers with the default buffer size would compete for memory.
            words = ["run", workload, "--driver", driver, "--acks", "all", "--linger", "0ms", "--buffer", "256KiB"]
            result, _ = measured(broker, "topics", *words)
            cpu, name = result["broker"]["cpuSeconds"], f"{TOPICS} topics {label}, {what}"
            if rate:
                figures[f"{name}: p50 ms"] = result["aggregatedResponseLatency50pct"]
                figures[f"{name}: p99 ms"] = result["aggregatedResponseLatency99pct"]
                figures[f"{name}: CPU us/record"] = cpu * 1e6 / result["records"]
            else:
                figures[f"{name}: records/s"] = result["recordsPerSecond"]
                figures[f"{name}: CPU-s/GB"] = cpu / (result["bytes"] / GB)
    return figures


def day(broker, scale):
    """Produces 5,000 records per second. Then an indexer that was away for an hour catches up, with a cold page cache."""
    begin(broker)
    broker.create("logs", broker.nosync)
    count = int(RATE * BACKLOG_SECONDS * scale)
    measured(broker, "backlog", "produce", "-t", "logs", "--no-create", "-n", count, "-s", SIZE, "--acks", "1", "--batch", "1MB")
    ship = ["produce", "-t", "logs", "--no-create", "-r", RATE, "-s", SIZE, "--acks", "all", "--linger", "0ms"]
    forget()
    quiet, cpu = measured(broker, "quiet", *ship, "-d", f"{max(QUIET_SECONDS * scale, 10):.0f}s")
    figures = {
        "pipeline, quiet: p50 ms": quiet["aggregatedResponseLatency50pct"],
        "pipeline, quiet: p99 ms": quiet["aggregatedResponseLatency99pct"],
        "pipeline, quiet: CPU us/record": cpu * 1e6 / quiet["records"],
    }
    forget()
    result, before = broker.directory / "busy.json", broker.cpu()
    command = [SAPWOOD, "bench", *map(str, ship), "-d", "1h", "-b", f"127.0.0.1:{broker.port}", "--json", result, *OFTEN]
    shipper = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        read, _ = measured(broker, "read", "consume", "-t", "logs", "--assign", "-n", count)
    finally:
        shipper.send_signal(signal.SIGINT)  # It writes its results so far, and exits.
        shipper.wait(60)
    busy, cpu = json.loads(result.read_text()), broker.cpu() - before
    figures["pipeline, an hour read back: p50 ms"] = busy["aggregatedResponseLatency50pct"]
    figures["pipeline, an hour read back: p99 ms"] = busy["aggregatedResponseLatency99pct"]
    figures["pipeline, an hour read back: MB/s"] = read["bytesRead"] / 1e6 / read["seconds"]
    figures["pipeline, an hour read back: CPU-s/GB"] = cpu / (read["bytesRead"] / GB)
    return figures


def forget():
    """Drops the page cache. Requires root."""
    os.sync()  # Dirty pages cannot be dropped.
    with open("/proc/sys/vm/drop_caches", "w") as caches:
        caches.write("3")
    level_ground()
