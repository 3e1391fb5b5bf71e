"""The load tester itself: `sapwood bench produce` beside librdkafka's rdkafka_performance.

Both send the same load to the same broker, one after the other. A load generator that is too slow, or uses too much CPU,
measures itself instead of the broker.

With one request in flight, the CPUs of a virtual machine are mostly asleep, and the result mainly shows how long the host
takes to wake them. Use --awake to prevent that.
"""

import functools
import re
import resource
import time

from ..loads import LARGE_BATCHED, SMALL_BATCHED, UNBATCHED, command, new_topic, produce, unbatched
from ..options import scaled
from ..programs import run, sapwood
from .throughput import warm_broker

BROKERS = ["null", "sapwood"]
ROUNDS = 5
HAS_CASES = True
# Each load: its label, the number of records, their size, and the settings for each of the two tools.
LOADS = {
    "small": ("100 B, batched", 3_000_000, 100, SMALL_BATCHED, ["--batch", "1MB"]),
    "large": ("1 KB, batched", 600_000, 1000, LARGE_BATCHED, ["--batch", "1MB"]),
    "five": ("100 B, one a request, 5 in flight", 60_000, 100, unbatched(5), [*UNBATCHED, "--in-flight", 5]),
    "one": ("100 B, one a request, 1 in flight", 30_000, 100, unbatched(1), [*UNBATCHED, "--in-flight", 1]),
}


def rdkafka(broker, topic, count, size, settings):
    _, seconds = produce(broker, topic, size, count, 1, settings)
    return count / seconds


def ours(broker, topic, count, size, flags):
    load = ["-t", topic, "--no-create", "-n", count, "-s", size, "--acks", 1, "--reporting-interval", "1h", *flags]
    said = run(*command(broker, "bench", "produce", *load))
    return float(re.findall(r"records sent, ([\d.]+) records/sec", said)[-1])


def children_cpu():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measured(send, broker, count, *load):
    """Returns a tool's records per second, and its CPU microseconds per record."""
    topic = new_topic(broker, broker.nosync)
    before = children_cpu()
    rate = send(broker, topic, count, *load)
    cpu = children_cpu() - before
    broker.delete(topic)
    time.sleep(0.2)
    return rate, cpu * 1e6 / count


def side_by_side(label, count, size, settings, flags, trial):
    sapwood()  # A build must not count as the tool's CPU time.
    broker = trial.shared(warm_broker)
    count = scaled(count, 1000)
    their_rate, their_cpu = measured(rdkafka, broker, count, size, settings)
    our_rate, our_cpu = measured(ours, broker, count, size, flags)
    return {
        f"{label}: rdkafka_performance, records/s": their_rate,
        f"{label}: sapwood bench, records/s": our_rate,
        f"{label}: ratio of rates": our_rate / their_rate,
        f"{label}: CPU µs a record, theirs": their_cpu,
        f"{label}: ours": our_cpu,
        f"{label}: ratio of CPU": our_cpu / their_cpu,
    }


PARTS = {name: functools.partial(side_by_side, *load) for name, load in LOADS.items()}
