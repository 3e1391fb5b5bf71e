"""Scrapes of /metrics, which Kafka does not have. --scale does not change the number of topics and groups."""

import time
from statistics import median

from ... import wire
from ...machine import free_port
from ...options import fixed
from ..growth import requests
from ..growth.meter import Meter
from .shippers import PARTITIONS, encoded_batches

BATCH = 16


def topics(trial):
    """Measures a scrape beside 1,000 topics, each with one partition and one event."""
    if trial.name == "kafka":
        return {}
    broker = start_broker(trial)
    count = fixed(1000, 10)
    with wire.connect(broker.port) as connection:
        for number in range(count):
            broker.create(f"logs-{number}", {})
            wire.produce(connection, f"logs-{number}", [0], encoded_batches(1)[0])
    return scrape(broker, f"{count:,} topics")


def groups(trial):
    """Measures a scrape beside 9,600 groups without members, each of which lags in all 16 partitions of a topic."""
    if trial.name == "kafka":
        return {}
    broker = start_broker(trial)
    count = fixed(9600, 10)
    broker.create("logs", {}, PARTITIONS)
    with wire.connect(broker.port) as connection:
        for _ in range(0, count, BATCH):
            wire.produce(connection, "logs", range(PARTITIONS), encoded_batches(BATCH)[0])
    wire.await_coordinator(broker.port, "readers")
    requests.with_retries(lambda: commit(broker, count))
    return scrape(broker, f"{count:,} lagging groups")


def commit(broker, count):
    """Gives each group another offset, so that the age of its oldest unread record has to be found for it alone."""
    # A refusal leaves responses unread, so each attempt needs a new connection.
    with wire.connect(broker.port) as connection:
        requests.commit_each(connection, {f"readers-{number}": number for number in range(count)}, "logs", PARTITIONS)


def start_broker(trial):
    return trial.broker({"http.listener": f"127.0.0.1:{free_port()}"}).start()


def scrape(broker, state):
    """Returns the size of a scrape, and the median processor time of several, which leaves out the broker's periodic tasks."""
    meter = Meter([broker])
    meter.await_idle(limit=10)
    costs = []
    for _ in range(fixed(5, 1)):
        time.sleep(fixed(1, 0))
        before = meter.total()
        page = broker.metrics()
        costs.append(meter.total().minus(before).cpu)
    return {f"a scrape, {state}: CPU ms": median(costs) * 1e3, f"a scrape, {state}: KB": len(page) / 1e3}
