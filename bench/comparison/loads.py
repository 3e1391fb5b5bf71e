"""The load generators: `sapwood bench`, and librdkafka's rdkafka_performance."""

import itertools
import json
import pathlib
import re
import tempfile
import time

from .machine import reset_machine
from .options import fixed
from .programs import rdkafka_performance, run, sapwood
from .warm_up import warm_up

GB = 1e9
# The flags with which `sapwood bench` sends each record in its own request.
UNBATCHED = ["--batch", 1, "--linger", "0ms"]
# librdkafka's settings for batches of small and of large records.
SMALL_BATCHED = ["linger.ms=5", "queue.buffering.max.messages=1000000", "batch.num.messages=10000"]
LARGE_BATCHED = ["linger.ms=5", "queue.buffering.max.messages=100000"]

_numbers = itertools.count(1)


def unbatched(in_flight):
    """Returns the settings with which librdkafka sends each record in its own request."""
    return ["linger.ms=0", "batch.num.messages=1", f"max.in.flight.requests.per.connection={in_flight}"]


def new_name():
    """Returns an unused name for a topic or a group."""
    return f"bench-{next(_numbers)}"


def new_topic(broker, settings, prepare=reset_machine):
    """Prepares the machine for a measurement, creates a topic with one partition, and returns its name."""
    prepare()
    name = new_name()
    broker.create(name, settings)
    return name


def topic_flags(settings):
    return [word for key, value in settings.items() for word in ("--topic-config", f"{key}={value}")]


def command(broker, *words, connection=None):
    """Returns a command line of `sapwood`. The flags in `connection` replace the broker's plain address."""
    return [str(word) for word in (sapwood(), *(connection or ["-b", broker.address]), *words)]


def bench(broker, *words, connection=None):
    """Runs `sapwood bench`, and returns its JSON result."""
    with tempfile.NamedTemporaryFile() as result:
        run(*command(broker, "bench", *words, "--json", result.name, connection=connection))
        return json.loads(pathlib.Path(result.name).read_text())


def perform(broker, topic, count, *words):
    """Runs rdkafka_performance for `count` records of partition 0. Returns the broker's CPU time, the seconds, and the output."""
    program = rdkafka_performance()
    before = broker.cpu()
    started = time.monotonic()
    # The tool also exits with 1 if an event, such as its statistics, is in its queue at the end. It takes that for a record.
    delivered = f", {count} delivered ("
    said = run(program, "-b", broker.address, "-q", "-t", topic, "-p", 0, "-c", count, *words, success_text=delivered)
    return broker.cpu() - before, time.monotonic() - started, said


def produce(broker, topic, size, count, acks, settings):
    """Produces with rdkafka_performance. Returns the broker's CPU time and the duration, in seconds."""
    extra = [word for setting in settings for word in ("-X", setting)]
    cpu, _, said = perform(broker, topic, count, "-P", "-s", size, "-a", acks, *extra)
    # The tool's own time starts with the first record. Ours includes the start of the process.
    return cpu, max(int(re.findall(r"in (\d+)ms", said)[-1]), 1) / 1000


def consume(broker, topic, count):
    """Consumes with rdkafka_performance. Returns the broker's CPU time and the duration, in seconds."""
    return perform(broker, topic, count, "-C", "-o", "beginning")[:2]


def warm_up_records(broker):
    """Warms up a broker or a cluster with large and small requests, with and without syncs, and with fetches."""
    count = fixed(100_000, 1000)

    def load():
        for settings in (broker.sync, broker.nosync):
            topic = new_topic(broker, settings, prepare=lambda: None)
            produce(broker, topic, 1000, count, -1, LARGE_BATCHED)
            produce(broker, topic, 1000, count // 10, -1, unbatched(5))
            if broker.reads:
                consume(broker, topic, count)
            broker.delete(topic)

    warm_up(broker, load)
