"""The shippers: connections that replay encoded requests, so that they need less processor time than the broker."""

import functools
import itertools
import time

from ... import wire
from ...options import fixed
from ..growth.requests import first_partition
from ..search import events
from .codecs import codecs

EVENT_BYTES, PARTITIONS = 545, 16
# The first version that allows zstd, and the last that the null broker knows.
PRODUCE_VERSION = 7


@functools.cache
def records(size):
    """Returns the uncompressed records of several batches of `size` events. They differ, so that no processor learns them."""
    values = [event.encode() for event in itertools.islice(events(EVENT_BYTES), fixed(4000, size))]
    return [wire.records(values[first : first + size]) for first in range(0, len(values), size)]


@functools.cache
def encoded_batches(size, codec_name=None):
    """Returns the batches with those records, compressed if a codec is named."""
    now = int(time.time() * 1000)
    if codec_name is None:
        return [wire.batch_of(plain, size, now) for plain in records(size)]
    codec = codecs()[codec_name]
    return [wire.batch_of(codec.frame(codec.compress(plain)), size, now, codec=codec.number) for plain in records(size)]


class Shippers:
    """`count` connections, which take turns. Each has at most one request in flight, and stays open until the trial ends."""

    def __init__(self, trial, connect, count):
        self.count = count
        connections = [trial.cleanup.enter_context(connect()) for _ in range(count)]
        # A broker may finish setting up a connection only with its first request.
        for connection in connections:
            wire.ask(connection, wire.API_VERSIONS, 0, b"")
        self.connections = itertools.cycle(connections)
        self.requests = None

    def prepare(self, topic, batches):
        """Encodes the requests from now on, which spread these batches over the partitions of a new topic."""
        # This waits until the partitions are open.
        wire.produce(next(self.connections), topic, range(PARTITIONS), encoded_batches(1)[0])
        requests = []
        for number in range(max(len(batches), PARTITIONS)):
            body = wire.produce_body(topic, [number % PARTITIONS], batches[number % len(batches)])
            requests.append(wire.frame(wire.PRODUCE, PRODUCE_VERSION, body))
        self.requests = itertools.cycle(requests)

    def send(self, total):
        """Sends `total` requests at full speed: one on each connection, then reads the responses, and so on."""
        for sent in range(0, total, self.count):
            waiting = list(itertools.islice(self.connections, min(self.count, total - sent)))
            for connection in waiting:
                connection.sendall(next(self.requests))
            for connection in waiting:
                wire.check(first_partition(wire.receive(connection)), "write a batch")

    def send_paced(self, total):
        """Sends `total` requests at even intervals, one a second on each connection."""
        began = time.monotonic()
        for sent in range(total):
            time.sleep(max(began + sent / self.count - time.monotonic(), 0))
            self.send(1)
