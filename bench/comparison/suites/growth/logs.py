"""The dimensions of a broker's storage."""

import sys
import time

from ... import wire
from ...loads import new_name
from . import probes, requests
from .dimension import RECORD, Dimension


def create_written(state, topics, acks=1):
    """Creates topics, and writes one record to each, which shows that its log is open."""
    requests.create_topics(state.connection, topics)
    for topic in topics:
        requests.with_retries(lambda: requests.produce(state.connection, topic, [RECORD], acks))


def set_retention(state):
    # Each call sets another value, and all of them keep every record.
    requests.set_broker_key(state.connection, "log.retention.ms", time.time_ns() // 1_000_000)


# With acks=1, the journal's block of 4 KB would fall into some samples and not into others.
create_topic = probes.change("create one more topic", lambda state: create_written(state, [new_name()], acks=-1))


class Topics(Dimension):
    unit = "topics"
    smallest = 1000, 2
    probes = [
        probes.idle,
        probes.memory,
        probes.produce,
        probes.metadata,
        create_topic,
        probes.change("set one broker key", set_retention, times=3),
        probes.scrape,
        probes.start,
    ]

    def add(self, numbers):
        for chunk in requests.chunks(numbers):
            create_written(self, [f"idle-{number}" for number in chunk])


class DeletedTopics(Dimension):
    """Sapwood keeps them for a day, so that they can be undeleted."""

    unit = "deleted topics"
    smallest = 250, 2
    probes = [probes.idle, probes.memory, create_topic, probes.start]

    def add(self, numbers):
        for chunk in requests.chunks(numbers):
            topics = [f"deleted-{number}" for number in chunk]
            create_written(self, topics)
            requests.delete_topics(self.connection, topics)
        # The logs move into the trash one by one, long after the response.
        self.meter.await_idle(300, window=3)


class Segments(Dimension):
    """The segments of one partition. Each has one record, because the timestamps are further apart than `segment.ms`."""

    unit = "segments"
    smallest = 1000, 2
    probes = [
        probes.idle,
        probes.memory,
        probes.request("a read_committed fetch", lambda state: requests.fetch_committed(state.connection, "long")),
        probes.start,
    ]

    def open(self):
        super().open()
        self.broker.create("long", {"segment.ms": "60000"})

    def add(self, numbers):
        for number in numbers:
            batch = wire.batch(b"x", now=1_700_000_000_000 + number * 120_000)
            requests.with_retries(lambda: requests.produce(self.connection, "long", [batch]))
        found = len(list((self.broker.settings["log.dirs"] / "long-0").glob("*.log")))
        if found < numbers.stop:
            sys.exit(f"{self.broker.name} has {found} segments instead of {numbers.stop}")


class LogDirs(Dimension):
    """Each size has a new broker, because Kafka must format its log dirs."""

    unit = "log dirs"
    smallest = 1, 1
    probes = [probes.produce]

    def add(self, numbers):
        if numbers.stop == 1:
            return
        self.broker.stop()
        directory = self.trial.directory / str(numbers.stop)
        paths = ",".join(str(directory / f"data-{number}") for number in range(numbers.stop))
        self.use(self.configured(self.trial.broker({"log.dirs": paths}, directory)).start())
