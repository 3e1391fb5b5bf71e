"""A large group of the consumer protocol (KIP-848): joining, idling, and replacing a dead member.

500 members share 1,000 partitions, and each sends one heartbeat per second. The suite simulates them, and reads no records.
"""

import struct
import sys
import threading
import time

from .. import wire
from ..loads import new_name
from ..options import fixed, scaled
from ..warm_up import warm_up

BROKERS = ["sapwood", "kafka"]
INTERVAL, SESSION = 1, 10
CONSUMER_GROUP_HEARTBEAT = 68
SETTINGS = {
    "group.consumer.heartbeat.interval.ms": INTERVAL * 1000,
    "group.consumer.min.heartbeat.interval.ms": INTERVAL * 1000,
    "group.consumer.session.timeout.ms": SESSION * 1000,
    "group.consumer.min.session.timeout.ms": SESSION * 1000,
}


def compact(value):
    """Encodes a compact string of fewer than 127 bytes."""
    return bytes([len(value) + 1]) + value.encode()


def length(answer):
    """Reads the length of a compact array or string; −1 for null."""
    shift = value = 0
    while True:
        byte = answer.int8() & 0xFF
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return value - 1


def count(number):
    """Encodes the length of a compact array."""
    number, out = number + 1, bytearray()
    while number >= 0x80:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes(out + bytes([number]))


class Member:
    def __init__(self, port, group, number):
        self.connection = wire.connect(port)
        self.group = group
        self.error = 0
        self.id, self.epoch, self.places, self.beat, self.lives = f"member-{number}", 0, {}, 0.0, True

    def live(self):
        """Sends heartbeats. Acknowledges a new assignment at once, as real clients do."""
        while self.lives:
            if not self.heartbeat():
                time.sleep(max(self.beat + INTERVAL - time.monotonic(), 0))
        self.connection.close()

    def heartbeat(self):
        """Sends a heartbeat with the owned partitions. Returns whether the assignment has changed."""
        self.beat = time.monotonic()
        joins = self.epoch == 0
        topics = count(1) + compact("load") if joins else b"\0"
        held = b"".join(topic + count(len(all)) + struct.pack(f">{len(all)}i", *all) + b"\0" for topic, all in self.places.items())
        body = b"\0" + compact(self.group) + compact(self.id) + struct.pack(">i", self.epoch) + b"\0\0"
        body += struct.pack(">i", 60_000 if joins else -1) + topics + b"\0\0" + count(len(self.places)) + held + b"\0"
        answer = wire.ask(self.connection, CONSUMER_GROUP_HEARTBEAT, 1, body)
        answer.int8(), answer.int32()
        self.error, why = answer.int16(), answer.bytes(length(answer))
        if self.error in (14, 15, 16):
            return False
        wire.check(self.error, f"stay in the group: {why.decode()}")
        answer.bytes(length(answer))
        self.epoch, _ = answer.int32(), answer.int32()
        if answer.int8() < 0:
            return False
        before, places = self.places, {}
        for _ in range(length(answer)):
            topic = answer.bytes(16)
            places[topic] = [answer.int32() for _ in range(length(answer))]
            answer.int8()
        self.places = places
        return places != before


class Crowd:
    """All members, each in a thread of its own."""

    def __init__(self, port, group, size):
        self.partitions = 2 * size
        self.members = [Member(port, group, number) for number in range(size)]
        for member in self.members:
            threading.Thread(target=member.live, daemon=True).start()

    def await_all(self, limit=300):
        """Waits until every partition is assigned, and every member has at least one."""
        end = time.monotonic() + limit
        shares = lambda: [sum(map(len, list(member.places.values()))) for member in self.members]
        while sum(shares()) != self.partitions or min(shares()) == 0:
            if time.monotonic() > end:
                sys.exit("the group does not settle")
            time.sleep(0.005)

    def stop(self):
        for member in self.members:
            member.lives = False
        time.sleep(INTERVAL)


def rehearse(broker, size):
    """Runs another group, and waits until the sessions of its members have expired."""
    group = new_name()
    wire.await_coordinator(broker.port, group)
    crowd = Crowd(broker.port, group, size)
    crowd.await_all()
    time.sleep(fixed(20, 0))
    crowd.stop()
    time.sleep(fixed(SESSION + 2, 0))


def large_group(trial):
    size = scaled(500, 5)
    rest = fixed(20, 1)
    broker = trial.broker(SETTINGS).start()
    broker.create("load", {}, 2 * size)
    warm_up(broker, lambda: rehearse(broker, size))
    wire.await_coordinator(broker.port, "readers")
    before = broker.cpu()
    began = time.monotonic()
    crowd = Crowd(broker.port, "readers", size)
    crowd.await_all()
    joined, joining = time.monotonic() - began, broker.cpu() - before
    time.sleep(fixed(5, 1) * INTERVAL)
    before = broker.cpu()
    time.sleep(rest)
    cpu = broker.cpu() - before
    dead = crowd.members.pop()
    dead.lives = False
    time.sleep(INTERVAL)
    crowd.await_all()
    took = time.monotonic() - dead.beat - SESSION
    crowd.stop()
    return {
        f"{size} members join: s until all partitions are read": joined,
        f"{size} members join: CPU seconds": joining,
        "at rest: CPU, % of a processor": 100 * cpu / rest,
        "a member dies: s from the end of its session until others have its partitions": took,
    }


PARTS = {"group": large_group}
