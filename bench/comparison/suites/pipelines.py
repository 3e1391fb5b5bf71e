"""Log pipelines: a thousand topics, and a consumer that returns after an hour.

    topics   1,000 topics with one partition and one producer each; records of 1 KB, acks=all, with and without the sync
    day      5,000 unsynced records/s of 1 KB, one per request: first alone ("quiet"), then while a consumer reads 18 GB from the disk

The CPU time of the read includes that of the producer's requests. `day` requires root, because it drops the page cache, and
25 GB of disk space.
"""

import json
import signal
import time

from ..loads import GB, bench, command, warm_up_records
from ..machine import drop_page_cache, reset_machine
from ..options import fixed, scaled
from ..programs import background

BROKERS = ["sapwood", "kafka"]
ROUNDS = 1
TOPICS, SIZE = 1000, 1000
RATE, BACKLOG_SECONDS, QUIET_SECONDS = 5000, 3600, 540
QUIETLY = ["--reporting-interval", "1h"]


def warm_broker(trial):
    broker = trial.broker().start()
    warm_up_records(broker)
    reset_machine()
    return broker


def measured(broker, *words):
    """Runs `sapwood bench`. Returns its result, and the broker's CPU time during the run."""
    before = broker.cpu()
    return bench(broker, *words, *QUIETLY), broker.cpu() - before


def topics(trial):
    """Produces to 1,000 single-partition topics: one record per second each, then at full speed; with and without syncs."""
    broker = warm_broker(trial)
    count = fixed(TOPICS, 10)
    figures = {}
    for label, settings in (("synced", broker.sync), ("unsynced", broker.nosync)):
        driver = broker.directory / f"{label}.yaml"
        lines = "".join(f"  {key}={value}\n" for key, value in settings.items())
        driver.write_text(f"name: {broker.name}\ntopicConfig: |\n{lines or '  cleanup.policy=delete'}\n")
        workload = broker.directory / "topics.yaml"
        for what, rate, seconds in (("a record a second", count, scaled(30, 1)), ("full speed", 0, scaled(15, 1))):
            workload.write_text(
                f"name: {count} topics\ntopics: {count}\npartitionsPerTopic: 1\nmessageSize: {SIZE}\nproducersPerTopic: 1\n"
                f"producerRate: {rate}\nwarmupDurationMinutes: {fixed(0.1, 0)}\ntestDurationMinutes: {seconds / 60}\n"
            )
            # A thousand producers with the default buffer size would compete for memory.
            words = ["run", workload, "--driver", driver, "--acks", "all", "--linger", "0ms", "--buffer", "256KiB"]
            result, _ = measured(broker, *words)
            cpu, name = result["broker"]["cpuSeconds"], f"{count} topics {label}, {what}"
            if rate:
                figures[f"{name}: p50 ms"] = result["aggregatedResponseLatency50pct"]
                figures[f"{name}: p99 ms"] = result["aggregatedResponseLatency99pct"]
                figures[f"{name}: CPU us/record"] = cpu * 1e6 / result["records"]
            else:
                figures[f"{name}: records/s"] = result["recordsPerSecond"]
                figures[f"{name}: CPU-s/GB"] = cpu / (result["bytes"] / GB)
    return figures


def day(trial):
    """Produces 5,000 records per second. Then an indexer that was away for an hour catches up, with a cold page cache."""
    broker = warm_broker(trial)
    broker.create("logs", broker.nosync)
    count = scaled(RATE * BACKLOG_SECONDS, RATE)
    measured(broker, "produce", "-t", "logs", "--no-create", "-n", count, "-s", SIZE, "--acks", "1", "--batch", "1MB")
    ship = ["produce", "-t", "logs", "--no-create", "-r", RATE, "-s", SIZE, "--acks", "all", "--linger", "0ms"]
    drop_page_cache()
    quiet, cpu = measured(broker, *ship, "-d", f"{scaled(QUIET_SECONDS, fixed(10, 1))}s")
    figures = {
        "pipeline, quiet: p50 ms": quiet["aggregatedResponseLatency50pct"],
        "pipeline, quiet: p99 ms": quiet["aggregatedResponseLatency99pct"],
        "pipeline, quiet: CPU us/record": cpu * 1e6 / quiet["records"],
    }
    drop_page_cache()
    result, before = broker.directory / "busy.json", broker.cpu()
    with background(*command(broker, "bench", *ship, "-d", "1h", "--json", result, *QUIETLY)) as shipper:
        time.sleep(fixed(0, 3))  # A brief read would end before the shipper has begun.
        read, _ = measured(broker, "consume", "-t", "logs", "--assign", "-n", count)
        shipper.send_signal(signal.SIGINT)  # It writes its results so far, and exits.
        shipper.wait(60)
    busy, cpu = json.loads(result.read_text()), broker.cpu() - before
    figures["pipeline, an hour read back: p50 ms"] = busy["aggregatedResponseLatency50pct"]
    figures["pipeline, an hour read back: p99 ms"] = busy["aggregatedResponseLatency99pct"]
    figures["pipeline, an hour read back: MB/s"] = read["bytesRead"] / 1e6 / read["seconds"]
    figures["pipeline, an hour read back: CPU-s/GB"] = cpu / (read["bytesRead"] / GB)
    return figures


PARTS = {"topics": topics, "day": day}
