"""The planned restart of one broker: its stop, its return, and the election that gives it its partitions back."""

import contextlib
import datetime
import functools
import random
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from ... import leaders
from ...brokers import Sapwood
from ...cluster import NODES
from ...machine import free_port
from ...options import fixed, scaled
from ...trial import Trial
from .records import Producer, Record
from .run import Run

BUSY_TOPICS = 200
LINGER_SECONDS = 0.02
POLL_SECONDS = 0.5
# A wait fails after this time without progress.
STALL_SECONDS = 180
# An election is requested again after this time without progress.
ELECTION_RETRY_SECONDS = 15


class Phase(NamedTuple):
    name: str
    began: float
    ended: float


class ControllerWatch:
    """Notes the times at which the active controller changes. A controller that is elected again counts as a change."""

    def __init__(self, cleanup: contextlib.ExitStack, nodes: list[Sapwood]) -> None:
        self.node = nodes[0]
        self.current = leaders.describe_quorum(self.node.port)
        self.changes: list[float] = []
        self.stopping = threading.Event()
        threading.Thread(target=self.watch, daemon=True).start()
        cleanup.callback(self.stopping.set)

    def watch(self) -> None:
        while not self.stopping.wait(POLL_SECONDS):
            with contextlib.suppress(OSError):
                seen = leaders.describe_quorum(self.node.port)
                if seen.error == 0 and seen.epoch > self.current.epoch:
                    self.current = seen
                    self.changes.append(time.monotonic())


class Restarts:
    """Restarts brokers beside a producer. It follows the cluster in the metrics, which cost far less than its metadata."""

    def __init__(self, trial: Trial, run: Run) -> None:
        self.run = run
        self.nodes: list[Sapwood] = run.cluster.nodes
        self.controller = ControllerWatch(trial.cleanup, self.nodes)
        self.phases: list[Phase] = []

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[float]:
        """Yields the time at which the phase began. It ends after a rest, so that late effects count as its own."""
        clock = datetime.datetime.now(datetime.UTC)
        self.run.say(f"{name} begins at {clock:%H:%M:%S} UTC; the active controller is {self.controller.current.leader}")
        began = time.monotonic()
        yield began
        time.sleep(fixed(3, 1))
        self.phases.append(Phase(name, began, time.monotonic()))

    def restart(self, label: str, number: int) -> None:
        node = self.nodes[number - 1]
        others = [other for other in self.nodes if other is not node]
        self.controller.node = others[0]
        self.run.say(f"restarting broker {number}")

        with self.phase(f"{label} stops") as began:
            node.process.terminate()
            if node.process.wait(leaders.TIMEOUT_SECONDS) != 0:
                sys.exit(f"{node.name} has stopped with {node.process.returncode}:\n{node.said()}")
            self.run.record(f"{label} stops, s until it has exited", time.monotonic() - began)
            # Otherwise, ISRs that have not shrunk yet would pass for whole ones.
            self.await_zero("ISRs have not shrunk", lambda: len(self.run.topics) - under_replicated(others))

        with self.phase(f"{label} returns") as began:
            self.run.record(f"{label} returns, s until it responds", node.begin(node.await_answer))
            self.await_zero("ISRs are not whole", lambda: under_replicated(self.nodes))
            self.run.record(f"{label} returns, s until all ISRs are whole", time.monotonic() - began)

        with self.phase(f"{label} is elected") as began:
            elect = functools.partial(leaders.elect_preferred, others[0])
            elect()
            self.await_zero("leaders are not the preferred ones", self.imbalance, elect)
            self.run.record(f"{label} is elected, s until it leads all its partitions", time.monotonic() - began)

    def imbalance(self) -> int:
        return gauge(self.nodes[self.controller.current.leader - 1], "sapwood_cluster_preferred_replica_imbalance")

    def await_zero(self, what: str, count: Callable[[], int], retry: Callable[[], None] | None = None) -> None:
        """Waits until `count` returns zero. Calls `retry` whenever the count has stopped falling."""
        least = sys.maxsize
        progressed = retried = reported = time.monotonic()
        while (left := count()) > 0:
            now = time.monotonic()
            if left < least:
                least, progressed = left, now
            if now > progressed + STALL_SECONDS:
                sys.exit(f"{self.run.cluster.name}: {left:,} {what}, after {STALL_SECONDS} s without progress")
            if now > reported + 5:
                reported = now
                self.run.say(f"{left:,} {what}")
            if retry and now > max(progressed, retried) + ELECTION_RETRY_SECONDS:
                self.run.say("asking again")
                retry()
                retried = time.monotonic()
            time.sleep(POLL_SECONDS)

    def record_phases(self, acked: list[Record], lost: list[Record]) -> None:
        for name, began, ended in self.phases:
            slowest = max((one for one in acked if began <= one.due < ended), key=lambda one: one.done - one.due)
            self.run.record(f"{name}, longest pause s", slowest.done - slowest.due)
            self.run.say(f"that pause was in {slowest.topic}, {slowest.due - began:.1f} s into the phase")
            self.run.record(f"{name}, lost records", sum(began <= one.done < ended for one in lost))
            self.run.record(f"{name}, changes of the controller", sum(began <= at < ended for at in self.controller.changes))
        self.run.record("acknowledged records", len(acked))
        self.run.record("lost records", len(lost))


def gauge(node: Sapwood, name: str) -> int:
    found = re.search(rf"^{name} (\S+)$", node.metrics().decode(), re.MULTILINE)
    if found is None:
        sys.exit(f"{node.name} has no metric {name}")
    return int(float(found[1]))


def under_replicated(nodes: list[Sapwood]) -> int:
    return sum(gauge(node, "sapwood_under_replicated_partitions") for node in nodes)


def measure(part: str, trial: Trial) -> dict[str, float]:
    options = part.split("+")

    def configure(node: Sapwood) -> None:
        node.settings |= {"http.listener": f"127.0.0.1:{free_port()}", "metrics.partitions.max": 0}
        if "min-acks-1" in options:
            node.settings["min.acks"] = 1

    run = Run(trial, scaled(50_000, 30), configure)
    run.create()
    run.meter.await_idle(fixed(20, 1))
    # A sample, so that the busy topics are not the first ones in any order that a broker may use.
    busy = random.Random(0).sample(run.topics, min(BUSY_TOPICS, len(run.topics) // 3))
    producer = Producer(trial.cleanup, run.cluster.nodes, busy, 5 * len(busy), acks=1, linger_seconds=LINGER_SECONDS)
    time.sleep(fixed(3, 1))  # The first records create the files of their partitions.

    restarts = Restarts(trial, run)
    with restarts.phase("steady"):
        time.sleep(fixed(2, 0))
    restarts.restart("a broker", restarts.controller.current.leader % NODES + 1)
    if "controller" in options:
        restarts.restart("the controller", restarts.controller.current.leader)

    acked = producer.finish()
    restarts.record_phases(acked, run.lost(busy, acked))
    # One look at the metadata confirms what the metrics have said.
    partitions = leaders.partitions(run.cluster.nodes[0], run.topics)
    run.record("ISRs that are not whole at the end", sum(len(one.isr) < NODES for one in partitions))
    return run.figures_of(part)


NAMES = ["restart", "restart+controller", "restart+min-acks-1", "restart+controller+min-acks-1"]
PARTS = {name: functools.partial(measure, name) for name in NAMES}
