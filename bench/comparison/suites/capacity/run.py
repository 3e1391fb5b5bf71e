"""A cluster with many topics, and the figures that a part measures on it."""

import struct
import sys
import time

from ... import leaders, wire
from ...cluster import NODES
from ...leaders import array
from ...options import fixed
from ..growth.meter import Meter
from .records import read


class Run:
    """The steps of a part. Each prints its figures as soon as it has them."""

    def __init__(self, trial, count, configure=lambda node: None):
        self.began = time.monotonic()
        self.figures = {}
        self.topics = [f"tenant-{number}" for number in range(count)]
        self.cluster = trial.cluster()
        for node in self.cluster.nodes:
            # The records have old timestamps.
            node.settings["log.retention.ms"] = -1
            configure(node)
        self.cluster.start()
        for node in self.cluster.nodes:
            # A clean stop would sync every partition, only for its files to be deleted.
            trial.cleanup.callback(node.kill)
        self.meter = Meter(self.cluster.nodes)

    def say(self, text):
        print(f"{time.monotonic() - self.began:5.0f} s: {text}", flush=True)

    def record(self, name, value):
        self.figures[name] = value
        self.say(f"{name}: {value:,.2f}")

    def create(self):
        """Creates the topics (CreateTopics v2), and waits until their leaders serve them."""
        began, done = time.monotonic(), 0
        with wire.connect(self.cluster.nodes[0].port, leaders.TIMEOUT_SECONDS) as connection:
            for chunk in leaders.chunks(self.topics, 2500):
                each = [wire.text(topic) + struct.pack(">ihii", 1, NODES, 0, 0) for topic in chunk]
                answer = wire.ask(connection, wire.CREATE_TOPICS, 2, array(each) + struct.pack(">ib", 600_000, 0))
                answer.int32()
                for _ in range(answer.int32()):
                    topic, error, _ = answer.text(), answer.int16(), answer.text()
                    wire.check(error, f"create {topic}")
                done += len(chunk)
                self.say(f"created {done:,} topics")
        read(self.cluster.nodes, self.topics)
        self.record("create the topics, s", time.monotonic() - began)

    def rest(self):
        self.meter.await_idle(60)
        self.record("idle, CPU ms/s per broker", self.meter.rate(fixed(15, 0.2)).cpu * 1e3 / NODES)
        self.record("idle, MB per broker", self.meter.resident() / 1e6 / NODES)

    def fail_over(self, failover):
        """Runs beside the producer. Returns the times at which each phase began and ended."""
        survivors = Meter(failover.survivors)
        time.sleep(fixed(3, 0.5))
        steady, before = time.monotonic(), self.meter.total()
        survivors.idle = survivors.rate(fixed(10, 0.5))
        used = self.meter.total().minus(before)
        self.record("steady, CPU ms/s per broker", used.cpu / used.seconds * 1e3 / NODES)

        self.say(f"killing broker {failover.id}, which leads {len(failover.led):,} partitions")
        before = survivors.total()
        killed = time.monotonic()
        failover.victim.kill()
        failover.await_leaders()
        self.record("failover, s until all have a leader", time.monotonic() - killed)
        failover.await_shrunk()
        time.sleep(fixed(5, 0.5))
        self.record("failover, CPU s", max(survivors.cost_since(before).cpu, 0))

        restarted = time.monotonic()
        self.record("return, s until it responds", failover.victim.begin(failover.victim.await_answer))
        failover.await_whole()
        self.record("return, s until all ISRs are whole", time.monotonic() - restarted)
        time.sleep(fixed(3, 0.5))
        self.record("at the end, MB per broker", self.meter.resident() / 1e6 / NODES)
        return {"steady": (steady, killed), "failover": (killed, restarted), "return": (restarted, time.monotonic())}

    def record_latencies(self, phases, acked):
        for phase, (began, ended) in phases.items():
            took = sorted(one.done - one.due for one in acked if began <= one.due < ended)
            self.record(f"{phase}, records/s", sum(began <= one.done < ended for one in acked) / (ended - began))
            self.record(f"{phase}, p99 ms", took[len(took) * 99 // 100] * 1e3)
            self.record(f"{phase}, longest ms", took[-1] * 1e3)

    def lost(self, topics, acked):
        """Returns the acknowledged records that are not at their offsets."""

        def missing():
            logs = read(self.cluster.nodes, topics)
            return [one for one in acked if logs[one.topic].get(one.offset) != one.sequence]

        if lost := missing():
            # A preferred leader may just have taken over, and its high watermark lags at first.
            time.sleep(10)
            lost = missing()
        return lost

    def verify(self, topics, acked):
        if lost := self.lost(topics, acked):
            sys.exit(f"{self.cluster.name} has lost {len(lost):,} acknowledged records, such as {lost[0]}")
        self.record("acknowledged records, all read back", len(acked))

    def figures_of(self, part):
        return {f"{name}: {part}, {len(self.topics):,} topics": value for name, value in self.figures.items()}
