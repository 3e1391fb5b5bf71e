"""W1 to W5: the broker's CPU time, throughput and latency for fixed loads from librdkafka.

    W1   5 million records of 100 B, batched, acks=1
    W2   600,000 records of 1 KB, batched, acks=all
    W3   records of 100 B, one per request, with five requests in flight and with one
    W4   a consumer reads the records of W2 from the page cache; it runs as a part of W2
    W5   records of 1 KB, acks=all, one per request: the time until the acknowledgement, at 1,000 and at 5,000 records/s

In W2 and in W5's synced rows, both brokers sync before they acknowledge: Sapwood by default, and Kafka with flush.messages=1.
In W1, W3 and the unsynced rows, neither does: Kafka by default, and Sapwood with write.caching=true.

The null broker only checks the CRC and writes to the page cache, so it shows the least that a request can cost. The target is a
third of Kafka's CPU time in W1 and W2, and a quarter in W5 and in W3 with one request in flight. All parts and rounds share one
broker of each kind.
"""

import os
import re
import tempfile

from ..loads import GB, LARGE_BATCHED, SMALL_BATCHED, consume, new_topic, perform, produce, unbatched, warm_up_records
from ..machine import await_idle_disk
from ..options import fixed, scaled
from ..warm_up import warm_up

BROKERS = ["sapwood", "kafka", "null"]


def w1(broker):
    topic = new_topic(broker, broker.nosync)
    count = scaled(5_000_000, 1000)
    cpu, seconds = produce(broker, topic, 100, count, 1, SMALL_BATCHED)
    broker.delete(topic)
    return {"W1 CPU-s/GB": cpu / (count * 100 / GB), "W1 records/s": count / seconds}


def w2(broker):
    figures = {}
    count = scaled(600_000, 1000)
    for label, config in (("", broker.sync), (" unsynced", broker.nosync)):
        if label and config == broker.sync:
            continue
        topic = new_topic(broker, config)
        cpu, seconds = produce(broker, topic, 1000, count, -1, LARGE_BATCHED)
        figures[f"W2{label} CPU-s/GB"] = cpu / (count * 1000 / GB)
        figures[f"W2{label} MB/s"] = count * 1000 / 1e6 / seconds
        if label and broker.reads:
            figures |= w4(broker, topic, count)
        broker.delete(topic)
    return figures


def w3(broker):
    figures = {}
    for flight, count in ((5, scaled(100_000, 1000)), (1, scaled(50_000, 1000))):
        topic = new_topic(broker, broker.nosync)
        cpu, seconds = produce(broker, topic, 100, count, 1, unbatched(flight))
        figures[f"W3 {flight} in flight CPU us/request"] = cpu * 1e6 / count
        figures[f"W3 {flight} in flight requests/s"] = count / seconds
        broker.delete(topic)
    return figures


def w4(broker, topic, count):
    """Reads the records that W2 has just written, which are still in the page cache."""
    cpu, seconds = consume(broker, topic, count)
    return {"W4 CPU-s/GB": cpu / (count * 1000 / GB), "W4 MB/s": count * 1000 / 1e6 / seconds}


def w5(broker):
    figures = {}
    for label, config, rate, count in (
        ("synced", broker.sync, 1000, scaled(20_000, 1000)),
        ("unsynced", broker.nosync, 1000, scaled(20_000, 1000)),
        ("defaults, 5000/s", {}, 5000, fixed(30_000, 1000)),
    ):
        if label == "synced" and config == broker.nosync:
            continue
        topic = new_topic(broker, config, os.sync if figures else await_idle_disk)
        with tempfile.NamedTemporaryFile("r", suffix=".latencies") as file:
            load = ["-P", "-s", 1000, "-a", -1, "-r", rate, "-l", "-A", file.name, "-X", "linger.ms=0"]
            cpu, _, _ = perform(broker, topic, count, *load)
            took = sorted(float(row) for row in re.findall(r"^([\d.]+)", file.read(), re.M))
        figures[f"W5 {label} p50 us"] = took[len(took) // 2]
        figures[f"W5 {label} p99 us"] = took[len(took) * 99 // 100]
        figures[f"W5 {label} CPU us/record"] = cpu * 1e6 / count
        broker.delete(topic)
    return figures


def warm_broker(trial):
    broker = trial.broker().start()
    warm_up_records(broker)
    return broker


def part(workload):
    """Returns the part that runs a workload. Before its first round, the workload itself warms the broker up."""

    def warmed(trial):
        broker = trial.shared(warm_broker)
        warm_up(broker, lambda: workload(broker))
        return broker

    return lambda trial: workload(trial.shared(warmed))


WORKLOADS = {"W1": w1, "W2": w2, "W3": w3, "W5": w5}
PARTS = {name: part(workload) for name, workload in WORKLOADS.items()}
