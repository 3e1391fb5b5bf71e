"""The dimensions of a broker's groups."""

import base64
import struct
import time
import uuid

from ... import wire
from ...loads import new_name
from ...options import fixed
from ..groups import Member
from . import probes, requests
from .dimension import BUSY, Dimension

# Members send heartbeats only for a probe, so their sessions must outlast the run.
LONG_SESSIONS = {f"group.{kind}.{key}.timeout.ms": 3_600_000 for kind in ("consumer", "share") for key in ("session", "max.session")}


class Groups(Dimension):
    """Abandoned groups, each of which lags behind the busy topic."""

    unit = "groups"
    smallest = 600, 2
    probes = [
        probes.idle,
        probes.memory,
        probes.request("one commit", lambda state: requests.commit(state.connection, ["group-0"], BUSY, 0)),
        probes.request("ListGroups", lambda state: requests.list_groups(state.connection)),
        probes.scrape,
        probes.start,
    ]

    def add(self, numbers):
        wire.await_coordinator(self.broker.port, "group-0")
        for chunk in requests.chunks(numbers):
            requests.with_retries(lambda: requests.commit(self.connection, [f"group-{number}" for number in chunk], BUSY, 0))


def offsets_topic_bytes(broker):
    """Returns the size of the batches in `__consumer_offsets`. A preallocated segment ends in zeros, which do not count."""
    total = 0
    for segment in broker.settings["log.dirs"].glob("__consumer_offsets-*/*.log"):
        content = segment.read_bytes()
        end = 0
        # A batch begins with its offset, and the length of its rest.
        while end + 12 <= len(content) and (rest := struct.unpack_from(">i", content, end + 8)[0]) > 0:
            end += 12 + rest
        total += end
    return total


def rebalance(name, make):
    """Returns the probe of a single change, which also reports the growth of `__consumer_offsets`."""
    change = probes.change(name, make, times=1)

    def probe(state):
        before = offsets_topic_bytes(state.broker)
        costs = change(state)
        return costs | {f"{name}, KB of records": (offsets_topic_bytes(state.broker) - before) / 1e3}

    return probe


class Members(Dimension):
    """Each size has a new group of the consumer protocol (KIP-848), with two partitions for each member.

    The members send their heartbeats one after the other, so they share no sync. One more member includes a round of them.
    """

    unit = "members"
    smallest = 64, 1
    settings = LONG_SESSIONS

    def open(self):
        super().open()
        self.broker.create("load", {})
        wire.await_coordinator(self.broker.port, "load")

    def add(self, numbers):
        requests.create_partitions(self.connection, "load", 2 * numbers.stop)
        requests.with_retries(lambda: self.check_partitions(2 * numbers.stop))

    def check_partitions(self, wanted):
        if requests.metadata(self.connection, "load")[1] < wanted:
            raise requests.NotReady("the new partitions are missing")

    def form(self):
        self.group = new_name()
        wire.await_coordinator(self.broker.port, self.group)
        self.members = [Member(self.broker.port, self.group, number) for number in range(self.size)]
        for member in self.members:
            self.trial.cleanup.enter_context(member.connection)
        requests.with_retries(self.beat_all)

    def add_member(self):
        member = Member(self.broker.port, self.group, self.size)
        self.trial.cleanup.enter_context(member.connection)
        self.members.append(member)
        member.heartbeat()
        requests.with_retries(self.beat_all)

    def beat_all(self):
        """Sends one round of heartbeats. Each member acknowledges a new assignment at once, as real clients do."""
        for member in self.members:
            while member.heartbeat():
                pass
        owned = [sum(map(len, member.places.values())) for member in self.members]
        if sum(owned) != 2 * self.size or max(owned) > min(owned) + 1:
            # Kafka assigns at most once a second, so faster rounds would only add heartbeats.
            time.sleep(fixed(1, 0.1))
            raise requests.NotReady("the group does not settle")

    def beat(self):
        self.members[0].heartbeat()
        requests.check(self.members[0].error, "send a heartbeat")

    probes = [rebalance("form the group", form), probes.request("one heartbeat", beat), rebalance("one more member", add_member)]


class ShareGroups(Dimension):
    """Share groups on the busy topic, each with one member that has fetched once on its own connection."""

    unit = "share groups"
    smallest = 100, 1
    settings = LONG_SESSIONS

    def open(self):
        super().open()
        self.member = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
        self.epochs = {}
        wire.await_coordinator(self.broker.port, "queue-0")
        # The first group creates the partitions of `__share_group_state`, which must not count as the memory of each group.
        self.join(["first"])

    def add(self, numbers):
        self.join([f"queue-{number}" for number in numbers])

    def join(self, groups):
        # All groups join before any waits for its assignment, so that their waits overlap.
        joined = {group: requests.with_retries(lambda: self.beat(group)) for group in groups}
        for group, topic_id in joined.items():
            topic_id = topic_id or requests.with_retries(lambda: self.assigned(group))
            # Kafka ties a share session to its connection.
            connection = self.trial.cleanup.enter_context(wire.connect(self.broker.port))
            requests.with_retries(lambda: requests.share_fetch(connection, group, self.member, topic_id))

    def beat(self, group="queue-0"):
        """Sends a heartbeat, and returns the topic's id if the response assigns it."""
        self.epochs[group], topic_id = requests.share_heartbeat(self.connection, group, self.member, self.epochs.get(group, 0), BUSY)
        return topic_id

    def assigned(self, group):
        if topic_id := self.beat(group):
            return topic_id
        raise requests.NotReady(f"{group} has no assignment")

    probes = [probes.idle, probes.memory, probes.produce, probes.request("one heartbeat", beat)]
