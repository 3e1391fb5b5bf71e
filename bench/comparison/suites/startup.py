"""W6 to W11: a new broker's start, idle connections, a large classic group, and the cost of idling.

    W6    the time until the first Metadata response; and after kill -9, until 2,000 partitions of 5 KB have a leader
    W7    9,000 idle connections
    W8    500 members on 1,000 partitions; both brokers wait twice for 3 s for late members, and the session timeout is 10 s
    W11   an idle broker, for a minute

These parts measure a broker that has just started, so they have no warm-up.
"""

import selectors
import socket
import struct
import time

from .. import wire
from ..machine import reset_machine
from ..options import fixed, scaled

BROKERS = ["sapwood", "kafka"]
# ext4 without a journal skips recently deleted inodes one by one, so deleting a thousand files slows down the creation
# of the next thousand.
KEEPS_FILES = True
CONNECTIONS = 9000
MEMBERS, PARTITIONS = 500, 1000
SESSION_MS, REBALANCE_MS = 10_000, 60_000


def w6(trial):
    """Measures the time to the first Metadata response with an empty directory, and the restart after kill -9 with 5 KB per partition."""
    broker = trial.broker()
    count = scaled(2000, 10)
    reset_machine()
    figures = {"W6 empty start ms": broker.begin(broker.await_leaders) * 1000}
    wire.create_topic(broker.port, "many", {}, count)
    broker.await_leaders(count)
    batch = wire.batch(b"x" * 5000)
    with wire.connect(broker.port) as connection:
        for first in range(0, count, 50):
            wire.produce(connection, "many", range(first, min(first + 50, count)), batch)
    broker.kill()
    figures[f"W6 start after kill -9, {count} partitions, ms"] = broker.begin(lambda: broker.await_leaders(count)) * 1000
    return figures


def w7(trial):
    """Measures the cost of accepting idle connections, and of keeping them open."""
    broker = trial.broker()
    broker.begin(broker.await_leaders)
    time.sleep(2)
    count = scaled(CONNECTIONS, 100)
    cpu, memory = broker.cpu(), broker.resident()
    connections = []
    try:
        for _ in range(count):
            connections.append(socket.create_connection(("127.0.0.1", broker.port), 60))
        time.sleep(2)
        return {
            "W7 CPU us to accept": (broker.cpu() - cpu) * 1e6 / count,
            "W7 KB each": max(broker.resident() - memory, 0) / 1e3 / count,
        }
    finally:
        for connection in connections:
            connection.close()


class Member:
    """A member of a classic group. `state` names the response that it waits for. Uses JoinGroup v1 and SyncGroup v0."""

    def __init__(self, port, group):
        self.group = group
        self.connection = wire.connect(port)
        self.connection.setblocking(True)
        self.id, self.generation, self.state, self.beat = "", -1, "", 0.0

    def join(self):
        protocols = struct.pack(">i", 1) + wire.text("range") + wire.data(b"\0\1\0\0\0\1" + wire.text("crowd") + b"\xff\xff\xff\xff")
        body = wire.text(self.group) + struct.pack(">ii", SESSION_MS, REBALANCE_MS)
        body += wire.text(self.id) + wire.text("consumer") + protocols
        self.send(wire.JOIN_GROUP, 1, body, "joining")

    def sync(self, shares):
        each = b"".join(wire.text(member) + wire.data(share) for member, share in shares)
        body = wire.text(self.group) + struct.pack(">i", self.generation) + wire.text(self.id)
        self.send(wire.SYNC_GROUP, 0, body + struct.pack(">i", len(shares)) + each, "syncing")

    def heartbeat(self):
        self.beat = time.monotonic()
        body = wire.text(self.group) + struct.pack(">i", self.generation) + wire.text(self.id)
        self.send(wire.HEARTBEAT, 0, body, "beating")

    def send(self, key, version, body, state):
        self.state = state
        self.connection.sendall(wire.frame(key, version, body))

    def hear(self):
        """Reads one response, and sends the next request if one is due."""
        answer = wire.receive(self.connection)
        if self.state == "joining":
            error, self.generation = answer.int16(), answer.int32()
            wire.check(error, "join")
            answer.text()
            leader, self.id = answer.text(), answer.text()
            members = answer.list(lambda: (answer.text(), answer.data())[0])
            self.sync(shared(members) if leader == self.id else [])
        elif self.state == "syncing":
            error = answer.int16()
            self.join() if error == 27 else self.settle(error)
        else:
            error = answer.int16()
            self.join() if error in (22, 27) else self.settle(error)

    def settle(self, error):
        wire.check(error, self.state)
        self.state = "settled"


def shared(members):
    """Assigns the partitions round-robin, and encodes the assignment of each member."""
    shares = []
    for place, member in enumerate(members):
        own = range(place, fixed(PARTITIONS, 20), len(members))
        share = struct.pack(">hi", 0, 1) + wire.text("crowd") + struct.pack(">i", len(own))
        shares.append((member, share + b"".join(struct.pack(">i", index) for index in own) + b"\xff\xff\xff\xff"))
    return shares


def settle(members, generation):
    """Runs all members until each has an assignment in a generation after `generation`."""
    with selectors.DefaultSelector() as selector:
        for member in members:
            selector.register(member.connection, selectors.EVENT_READ, member)
        while not all(member.state == "settled" and member.generation > generation for member in members):
            for key, _ in selector.select(0.05):
                key.data.hear()
            for member in members:
                if member.state == "settled" and time.monotonic() - member.beat > 1:
                    member.heartbeat()


def w8(trial):
    """Measures the rebalance of a classic group: after the last member has joined, and after one member has died."""
    broker = trial.broker()
    broker.begin(broker.await_leaders)
    partitions = fixed(PARTITIONS, 20)
    broker.create("crowd", {}, partitions)
    broker.await_leaders(partitions)
    wire.await_coordinator(broker.port, "crowd")
    members = [Member(broker.port, "crowd") for _ in range(scaled(MEMBERS, 10))]
    for member in members:
        member.join()
    started = time.monotonic()
    settle(members, -1)
    figures = {"W8 all assigned after the last join s": time.monotonic() - started}
    generation = max(member.generation for member in members)
    gone = members.pop()
    gone.connection.close()
    started = time.monotonic()
    settle(members, generation)
    figures["W8 all assigned after a death s"] = time.monotonic() - started
    for member in members:
        member.connection.close()
    return figures


def w11(trial):
    """Measures the memory of an idle broker, and its CPU usage over a minute."""
    broker = trial.broker()
    broker.begin(broker.await_leaders)
    time.sleep(fixed(10, 0))
    before = broker.cpu()
    seconds = scaled(60, 5)
    time.sleep(seconds)
    figures = {
        "W11 idle RSS MB": broker.resident() / 1e6,
        "W11 idle CPU % of a core": (broker.cpu() - before) / seconds * 100,
    }
    if size := broker.size():
        figures["W11 program MB"] = size / 1e6
    return figures


PARTS = {"W6": w6, "W7": w7, "W8": w8, "W11": w11}
