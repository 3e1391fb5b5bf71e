"""The parts that send events. Only Sapwood's figures get a floor, because that of a codec builds on its uncompressed request."""

import contextlib
import functools
import sys
import time

from ... import wire
from ...brokers import Null
from ...loads import new_name
from ...machine import reset_machine
from ...options import fixed, scaled
from ...programs import background
from ...report import WithFloor
from ...warm_up import warm_up
from ..growth.meter import Meter
from ..indexer import STORED, index_command, start_sink
from ..secured import Secured
from .codecs import codecs, compression_seconds, decompression_seconds
from .shippers import PARTITIONS, Shippers, encoded_batches, records

HOSTS = 1000
# The number of measured requests, by the events in a batch.
REQUESTS = {1: 10_000, 16: 3000, 500: 300}
PACED_BATCH, PACED_SECONDS = 16, 4
INDEXER_TIMEOUT_SECONDS = 120


def secured_broker(trial):
    """Starts the broker that all these parts share. It frees the pages of a deleted topic at once, for the next one."""
    return Secured(trial, {"log.segment.delete.delay.ms": 0})


def null_broker(trial):
    broker = Null(trial.directory / "null")
    trial.cleanup.callback(broker.stop)
    return broker.start()


def plain_shippers(trial, broker, count):
    return Shippers(trial, functools.partial(wire.connect, broker.port), count)


@contextlib.contextmanager
def topic_for(broker, shippers, batches, settings=None):
    """Creates a topic to which the shippers then send these batches, and deletes it at the end."""
    topic = new_name()
    broker.create(topic, settings or {}, PARTITIONS)
    shippers.prepare(topic, batches)
    yield topic
    broker.delete(topic)


def microseconds(broker, send, requests):
    """Returns a warm broker's processor time for each request of `send(requests)`, with the work after the last response."""
    meter = Meter([broker])
    # Kafka needs long loads, or a pause of its compilers would end the warm-up. The others only need to touch their memory.
    warming = requests * 2 if broker.name == "kafka" else requests // 4
    warm_up(broker, lambda: send(warming))
    meter.await_idle(limit=5, window=0.05)
    before = meter.total()
    send(requests)
    meter.await_idle(limit=5, window=0.05)
    return meter.total().minus(before).cpu * 1e6 / requests


def cost_of_event(broker, shippers, size, codec_name=None, settings=None):
    """Returns the microseconds for each event, in batches of `size` at full speed."""
    requests = scaled(REQUESTS[size], 20)
    with topic_for(broker, shippers, encoded_batches(size, codec_name), settings):
        return microseconds(broker, shippers.send, requests) / size


def cost_in_null_broker(trial, connections, size):
    broker = null_broker(trial)
    return cost_of_event(broker, plain_shippers(trial, broker, connections), size)


def batches(transport, size, trial):
    """Measures batches of one size: uncompressed, with each codec from the shipper, and with zstd on the topic."""
    secured = trial.shared(secured_broker)
    broker = secured.broker
    hosts = fixed(HOSTS, 10)
    shippers = Shippers(trial, secured.connect_over_tls, hosts) if transport == "TLS" else plain_shippers(trial, broker, hosts)
    reset_machine()
    costs = {"uncompressed": cost_of_event(broker, shippers, size)}
    for name in codecs():
        costs[name] = cost_of_event(broker, shippers, size, name)
    costs["zstd on the topic"] = cost_of_event(broker, shippers, size, settings={"compression.type": "zstd"})
    if trial.name == "sapwood":
        floors = codec_floors(costs["uncompressed"], size)
        if transport == "plain":
            floors["uncompressed"] = cost_in_null_broker(trial, hosts, size)
        costs |= {name: WithFloor(costs[name], floor) for name, floor in floors.items()}
    return {f"{transport}, batches of {size}, {name}: µs an event": cost for name, cost in costs.items()}


def codec_floors(uncompressed, size):
    """Returns the floor of each compressed case: the microseconds of an uncompressed event, plus those of the codec itself."""
    seconds = {name: decompression_seconds(codec, records(size)) for name, codec in codecs().items()}
    seconds["zstd on the topic"] = compression_seconds(codecs()["zstd"], records(size))
    return {name: uncompressed + of_batch * 1e6 / size for name, of_batch in seconds.items()}


def single(trial):
    """Measures one connection with one event in flight, so that each request has to wake the broker."""
    broker = trial.shared(secured_broker).broker
    shipper = plain_shippers(trial, broker, 1)
    costs = {
        "one request in flight: µs": cost_of_event(broker, shipper, 1),
        "one request in flight, write caching: µs": cost_of_event(broker, shipper, 1, settings=broker.nosync),
    }
    if trial.name != "sapwood":
        return costs
    floor = cost_in_null_broker(trial, 1, 1)
    return {name: WithFloor(cost, floor) for name, cost in costs.items()}


def indexer(trial):
    """Measures a batch a second from each host: alone, and with an indexer that reads each event as it arrives."""
    broker = trial.shared(secured_broker).broker
    shippers = plain_shippers(trial, broker, fixed(HOSTS, 10))
    requests = scaled(PACED_SECONDS * HOSTS, 10)
    compressed = encoded_batches(PACED_BATCH, "zstd")
    sink = start_sink(trial)
    with topic_for(broker, shippers, compressed):
        alone = microseconds(broker, shippers.send_paced, requests) / PACED_BATCH
    with topic_for(broker, shippers, compressed) as topic, background(*index_command(broker, sink, topic, STORED)) as process:
        # The topic begins with one event in each partition. Once they are indexed, the indexer has joined its group.
        await_indexed(sink, process, PARTITIONS)

        def ship_and_index(count):
            expected = sum(sink.counts) + count * PACED_BATCH
            shippers.send_paced(count)
            await_indexed(sink, process, expected)

        indexed = microseconds(broker, ship_and_index, requests) / PACED_BATCH
    if trial.name == "sapwood":
        indexed = WithFloor(indexed, alone)
    return {"a batch a second: µs an event": alone, "a batch a second, with an indexer: µs an event": indexed}


def await_indexed(sink, process, count):
    end = time.monotonic() + INDEXER_TIMEOUT_SECONDS
    while sum(sink.counts) < count:
        if process.poll() is not None or time.monotonic() > end:
            sys.exit(f"the indexer has delivered only {sum(sink.counts)} of {count} events")
        time.sleep(0.01)
