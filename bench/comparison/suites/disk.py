"""Each broker with its defaults, on a disk that is limited like a default cloud volume.

The disk allows 3,000 writes and 125 MiB a second. Sapwood syncs, and Kafka does not. With up to 1,000 partitions, the targets are
1.5 times Kafka's p50, 3 times its p99, 1,500 writes a second, and 3 bytes written per byte.

Requires root, and an hour per round. --only takes any case: a number of partitions and any of these words, joined by
"+", such as 1000+xfs+three:

    xfs          XFS instead of ext4
    three        three brokers with a disk each, and three replicas
    librdkafka   that client instead of Kafka's Java producer
    zstd         compressed batches
    group        a consumer group reads along, and commits every second
    restart      also measures the start after kill -9
    stalled      Sapwood's checkpoints never run, so that its journal fills up (requires strace)
    bulk         librdkafka at full speed instead of 5,000 keyed JSON logs of 1,000 bytes a second

Cgroup v1 does not limit the kernel's own writeback, which favors a broker that does not sync. The device's counters include it.
"""

import contextlib
import functools
import json
import os
import random
import subprocess
import sys
import threading
import time

from ..cgroups import BANDWIDTH, LimitedDisk
from ..cluster import NODES
from ..loads import warm_up_records
from ..machine import reset_machine
from ..options import fixed, scaled
from ..programs import ROOT, background, confluent_kafka, java, rdkafka_performance, run

BROKERS = ["sapwood", "kafka"]
ROUNDS = 1
HAS_CASES = True
BRIEF_PARTS = ["4+stalled+restart", "4+bulk+xfs", "4+three+librdkafka+zstd+group"]
RATE, SIZE, TOPIC = 5000, 1000, "logs"
PARTITIONS_PER_REQUEST = 5000
# The measurement covers three of Sapwood's checkpoint cycles, and two rounds of the kernel's writeback.
WARM_UP_SECONDS, SECONDS = 30, 60
# The load ends if it is this late. `timeout` then exits with this status.
BEHIND_SECONDS_MAX, TIMED_OUT = 30, 124
WORDS = {"xfs", "three", "librdkafka", "zstd", "group", "restart", "stalled", "bulk"}
CASES = [
    *("1", "16", "100", "1000+restart", "1000+stalled+restart", "4+bulk", "4+bulk+xfs"),
    *(f"1000+{words}" for words in ("xfs", "librdkafka", "zstd+group")),
    *(f"{partitions}+three" for partitions in (1, 16, 100, 1000)),
    "10000",
]


class Cases(dict):
    """The usual cases. Any other valid one is made on request."""

    def __missing__(self, case):
        partitions, *words = case.split("+")
        if not partitions.isdigit() or set(words) - WORDS or {"three", "restart"} <= set(words):
            raise KeyError(case)
        return functools.partial(measure, case)


def measure(case, trial):
    """Runs one case on new brokers and disks, and returns its figures."""
    partitions, *words = case.split("+")
    partitions = int(partitions)
    is_cluster = "three" in words
    paths = [trial.directory / str(number + 1) for number in range(NODES if is_cluster else 1)]
    disks = [LimitedDisk(trial.cleanup, path, "xfs" in words) for path in paths]
    system = trial.cluster() if is_cluster else trial.broker(directory=paths[0])
    nodes = system.nodes if is_cluster else [system]
    # A clean shutdown would take minutes on these disks.
    trial.cleanup.callback(lambda: [node.kill() for node in nodes if node.process])
    system.start()
    warm_up_records(system)
    create_topic(system, partitions)
    for node, disk, path in zip(nodes, disks, paths):
        while len(list(path.glob(f"data/{TOPIC}-*/partition.metadata"))) < partitions:
            node.check_alive()
            time.sleep(0.5)
        disk.limit(node)
    reset_machine()
    if "group" in words:
        trial.cleanup.enter_context(consuming(system))
    with stalled_checkpoints(nodes if "stalled" in words else []):
        figures = bulk(system, disks) if "bulk" in words else steady(system, disks, trial.directory, words)
    if "restart" in words:
        system.kill()
        figures["start after kill -9, s"] = system.begin(lambda: (disks[0].limit(system), system.await_leaders(partitions)))
    return {f"{case}: {figure}": value for figure, value in figures.items()}


def create_topic(system, partitions):
    """Creates a large topic in two steps, because Kafka refuses a request that needs more than 10,000 metadata records."""
    system.create(TOPIC, {}, min(partitions, PARTITIONS_PER_REQUEST))
    if partitions > PARTITIONS_PER_REQUEST:
        admin = confluent_kafka().admin
        client = admin.AdminClient({"bootstrap.servers": system.address})
        client.create_partitions([admin.NewPartitions(TOPIC, partitions)])[TOPIC].result()


@contextlib.contextmanager
def stalled_checkpoints(nodes):
    """Holds each checkpointer thread at its next system call. At the end, kills the brokers before they can catch up."""
    with contextlib.ExitStack() as cleanup:
        for node in nodes:
            for thread in node.threads("checkpointer"):
                delay = ["-e", "inject=all:delay_enter=1000s"]
                cleanup.enter_context(background("strace", "-qq", "-o", os.devnull, *delay, "-p", thread.name))
            cleanup.callback(node.process.kill)
        yield


def counters(system, disks):
    """Returns the time, the processor time of all brokers, and the mean writes and bytes of a disk."""
    writes, size = zip(*(disk.written() for disk in disks))
    return time.monotonic(), system.cpu(), sum(writes) / len(disks), sum(size) / len(disks)


def steady(system, disks, directory, words):
    values = directory / "values"
    warm_up = fixed(WARM_UP_SECONDS, 1)
    seconds = scaled(SECONDS, 1)
    values.write_text("".join(f"{log_line(random.Random(number))}\n" for number in range(1000)))
    program = [sys.executable, "-B", "-m", "comparison.steady"] if "librdkafka" in words else java("comparison/Steady.java")
    load = [system.address, TOPIC, values, "zstd" if "zstd" in words else "none", RATE, warm_up, seconds]
    program = ["timeout", str(warm_up + seconds + BEHIND_SECONDS_MAX), *program]
    with subprocess.Popen([*program, *map(str, load)], cwd=ROOT / "bench", stdout=subprocess.PIPE, text=True) as client:
        marks = [(line, counters(system, disks)) for line in client.stdout if line.startswith(("begin", "end "))]
    if client.returncode == TIMED_OUT:
        return {"falls behind by more than s": BEHIND_SECONDS_MAX}
    if client.returncode != 0:
        sys.exit(f"the load on {system.name} has failed")
    (_, before), (last, after) = marks
    took, cpu, writes, size = (now - then for now, then in zip(after, before))
    p50, p99 = map(float, last.split()[1:])
    sent = RATE * SIZE * seconds
    return {"p50 ms": p50, "p99 ms": p99, "writes/s": writes / took, "bytes written per byte": size / sent, "CPU %": cpu / took * 100}


def log_line(chance):
    event = {"level": chance.choice(["INFO", "WARN"]), "host": f"web-{chance.randrange(50)}", "trace": chance.randbytes(16).hex()}
    words = " ".join(f"{chance.choice(['GET /item/', 'user=', 'took_ms=', 'status='])}{chance.randrange(999)}" for _ in range(200))
    return json.dumps(event | {"message": words})[: SIZE - 2] + '"}'


def bulk(system, disks):
    program = rdkafka_performance()
    count = scaled(3_000_000, 1000)
    before = counters(system, disks)
    run(program, "-b", system.address, "-q", "-P", "-t", TOPIC, "-s", str(SIZE), "-c", str(count), "-a", "-1")
    took, _, _, size = (now - then for now, then in zip(counters(system, disks), before))
    return {"% of the bandwidth": count * SIZE / took / BANDWIDTH * 100, "bytes written per byte": size / (count * SIZE)}


@contextlib.contextmanager
def consuming(system):
    settings = {"bootstrap.servers": system.address, "group.id": "indexers", "auto.commit.interval.ms": 1000}
    consumer, done = confluent_kafka().Consumer(settings | {"fetch.min.bytes": 500_000}), threading.Event()
    consumer.subscribe([TOPIC])

    def consume():
        while not done.is_set():
            consumer.consume(10_000, 0.5)

    thread = threading.Thread(target=consume)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        consumer.close()


PARTS = Cases({case: functools.partial(measure, case) for case in CASES})
