"""The leaders and ISRs of a cluster with many topics. librdkafka would take longer to list them than a failover takes."""

import struct
import sys
import time
from typing import NamedTuple

from . import wire

ELECT_LEADERS, DESCRIBE_QUORUM = 43, 55
TIMEOUT_SECONDS = 900
# The number of topics in one request.
CHUNK = 500


class Partition(NamedTuple):
    topic: str
    leader: int
    isr: list


def chunks(items, size=CHUNK):
    return (items[first : first + size] for first in range(0, len(items), size))


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


def describe(connection, topics):
    """Returns the partitions of these topics (Metadata v4). An unknown topic has one partition without a leader."""
    answer = wire.ask(connection, wire.METADATA, 4, array(list(map(wire.text, topics))) + b"\0")
    answer.int32()
    answer.list(lambda: (answer.int32(), answer.text(), answer.int32(), answer.text()))
    answer.text(), answer.int32()
    found = []
    for _ in range(answer.int32()):
        _, topic, _ = answer.int16(), answer.text(), answer.int8()
        states = answer.list(lambda: (answer.bytes(6), answer.int32(), answer.list(answer.int32), answer.list(answer.int32)))
        found += [Partition(topic, leader, isr) for _, leader, _, isr in states] or [Partition(topic, -1, [])]
    return found


def partitions(node, topics):
    with wire.connect(node.port, TIMEOUT_SECONDS) as connection:
        return [one for chunk in chunks(topics) for one in describe(connection, chunk)]


def await_all(node, topics, what, is_met):
    """Waits until `is_met` has held for each partition. Polls one topic at a time, so that the wait costs the broker little."""
    end = time.monotonic() + TIMEOUT_SECONDS
    with wire.connect(node.port, TIMEOUT_SECONDS) as connection:
        unmet = lambda names: list(dict.fromkeys(one.topic for one in describe(connection, names) if not is_met(one)))
        for chunk in chunks(topics):
            while chunk := unmet(chunk):
                while unmet(chunk[-1:]):
                    if time.monotonic() > end:
                        sys.exit(f"{node.name}: {chunk[-1]} does not get {what}\n{node.said()}")
                    time.sleep(0.05)


class Quorum(NamedTuple):
    """The leader of the metadata quorum and its epoch, unless `error` is set."""

    error: int
    leader: int = -1
    epoch: int = -1


def describe_quorum(port: int) -> Quorum:
    """DescribeQuorum, version 0."""
    name = b"__cluster_metadata"
    body = b"\0\2" + bytes([len(name) + 1]) + name + b"\2" + struct.pack(">i", 0) + b"\0\0\0"
    with wire.connect(port) as connection:
        answer = wire.ask(connection, DESCRIBE_QUORUM, 0, body)
    answer.int8()
    if error := answer.int16():
        return Quorum(error)
    answer.bytes(len(name) + 7)
    return Quorum(answer.int16(), answer.int32(), answer.int32())


def active_controller(node):
    """Returns the id of the active controller."""
    quorum = describe_quorum(node.port)
    wire.check(quorum.error, "describe the quorum")
    return quorum.leader


def elect_preferred(node):
    """Asks for the preferred leaders of all partitions (ElectLeaders v0)."""
    with wire.connect(node.port, TIMEOUT_SECONDS) as connection:
        wire.ask(connection, ELECT_LEADERS, 0, struct.pack(">ii", -1, 60_000))


class Failover:
    """The death and the return of the broker that is the active controller, which is the worst case."""

    def __init__(self, cluster, topics):
        self.topics = topics
        self.id = active_controller(cluster.nodes[0])
        self.victim = cluster.nodes[self.id - 1]
        self.survivors = [node for node in cluster.nodes if node is not self.victim]
        self.led = list(dict.fromkeys(one.topic for one in partitions(self.survivors[0], topics) if one.leader == self.id))

    def await_leaders(self):
        await_all(self.survivors[0], self.led, "a new leader", lambda one: one.leader not in (-1, self.id))

    def await_shrunk(self):
        await_all(self.survivors[0], self.topics, "a smaller ISR", lambda one: one.isr and self.id not in one.isr)

    def await_whole(self):
        await_all(self.survivors[0], self.topics, "its whole ISR", lambda one: self.id in one.isr)
