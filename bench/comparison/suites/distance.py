"""Replication over a link with a round trip of 20 ms, with different values of num.replica.fetchers.

Broker 1 leads 24 partitions with three replicas. The producers use acks=all, and reach it without a delay, as the
controllers reach each other. A relay in Python delays the connections between the brokers, and allows each of them
4 MiB per round trip, as Linux does by default. It shares the processors with the brokers.
"""

import functools

from .. import relay
from ..loads import GB, bench, command, new_name
from ..machine import await_idle_disk, free_port, reset_machine
from ..options import fixed, scaled
from ..programs import run
from ..warm_up import warm_up

BROKERS = ["sapwood", "kafka"]
HAS_CASES = True
BRIEF_PARTS = ["4"]
ROUND_TRIP_SECONDS = 0.02
PARTITIONS = 24
# Enough records in flight to fill several connections.
BULK = ["--size", 1000, "--clients", 4, "--batch", "256KiB"]


def distant_cluster(trial, settings):
    """Starts three brokers that advertise the relay's ports to each other."""
    cluster = trial.cluster()
    routes = {}
    for node in cluster.nodes:
        near, far = free_port(), free_port()
        routes[near] = far
        node.settings["listeners"] += f",REPLICATION://127.0.0.1:{far}"
        node.settings["advertised.listeners"] += f",REPLICATION://127.0.0.1:{near}"
        node.settings["listener.security.protocol.map"] += ",REPLICATION:PLAINTEXT"
        node.settings |= {"inter.broker.listener.name": "REPLICATION"} | settings
    relay.start(trial.cleanup, routes, ROUND_TRIP_SECONDS)
    return cluster.start()


def produce(cluster, *load):
    """Writes to a new topic. Returns the result, and the CPU time of all brokers in seconds."""
    topic = new_name()
    run(*command(cluster, "topic", "create", topic, "--replica-assignment", ",".join(["1:2:3"] * PARTITIONS)))
    # The followers must have found the partitions before the measurement begins.
    bench(cluster, "produce", "--topic", topic, "--num", PARTITIONS, "--key", "seq")
    before = cluster.cpu()
    result = bench(cluster, "produce", "--topic", topic, *load)
    cpu = cluster.cpu() - before
    cluster.delete(topic)
    return result, cpu


def measure(fetchers, trial):
    cluster = distant_cluster(trial, {} if fetchers == "default" else {"num.replica.fetchers": fetchers})
    steady = ["--size", 1000, "--rate", 1000, "--key", "seq", "--linger", "0ms", "--in-flight", 100, "--idempotent=false"]
    steady += ["--num", scaled(10_000, 200)]
    warm_up(cluster, lambda: produce(cluster, *BULK, "--num", fixed(100_000, 1000)))
    await_idle_disk()
    paced, paced_cpu = produce(cluster, *steady)
    reset_machine()
    bulk, bulk_cpu = produce(cluster, *BULK, "--num", scaled(600_000, 1000))
    figures = {
        "full speed, MB/s": bulk["megabytesPerSecond"],
        "full speed, CPU-s/GB": bulk_cpu / (bulk["bytes"] / GB),
        "1,000 records/s, p50 ms": paced["aggregatedResponseLatency50pct"],
        "1,000 records/s, p99 ms": paced["aggregatedResponseLatency99pct"],
        "1,000 records/s, CPU ms/s": paced_cpu / paced["seconds"] * 1e3,
    }
    return {f"fetchers {fetchers}: {name}": value for name, value in figures.items()}


PARTS = {fetchers: functools.partial(measure, fetchers) for fetchers in ("1", "default", "4", "8")}
