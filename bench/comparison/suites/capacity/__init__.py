"""Three brokers with 50,000 topics take records, while one of them is killed or stopped, and returns.

Each topic has one partition with three replicas. The records have 100 bytes, and go to the topics in turn. --scale
changes only the number of topics.

The parts `busy` and `spread` send 5,000 records a second with acks=all: to 1,000 topics, and to all of them. They kill
the active controller. The run fails if an acknowledged record is not at its offset at the end.

A latency runs from the time at which a record was due until its acknowledgement, so the longest one is the longest
stall. The times until all partitions have reached a state include reading their metadata once. The CPU time of the
failover is that of the two other brokers, until five seconds after they have left the dead one behind, and without
their rate before it.

The part `restart` sends 1,000 records a second with acks=1 to 200 topics, on brokers with the default replication
settings. It stops a broker that is not the active controller with SIGTERM, starts it again, waits until all ISRs are
whole, and elects the preferred leaders. `+controller` then does the same with the active controller, and `+min-acks-1`
sets min.acks=1. A pause is the longest latency of the records that were due in a phase. A record is lost if it was
acknowledged in that phase, and is not at its offset at the end.
"""

import functools

from ...leaders import Failover
from ...options import fixed, scaled
from . import restarts
from .records import Producer
from .run import Run

BROKERS = ["sapwood"]
HAS_CASES = True
ROUNDS = 1


def measure(part, busy_max, trial):
    run = Run(trial, scaled(50_000, 30))
    run.create()
    run.rest()
    failover = Failover(run.cluster, run.topics)
    busy = run.topics[:busy_max]
    producer = Producer(trial.cleanup, run.cluster.nodes, busy, fixed(5000, 200))
    phases = run.fail_over(failover)
    acked = producer.finish()
    run.record_latencies(phases, acked)
    run.verify(busy, acked)
    return run.figures_of(part)


PARTS = {"busy": functools.partial(measure, "busy", 1000), "spread": functools.partial(measure, "spread", None)} | restarts.PARTS
BRIEF_PARTS = ["busy", "spread", "restart+controller"]
