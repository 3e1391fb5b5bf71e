"""`disk`: each broker with its defaults, on a disk that is limited like a default cloud volume. Requires root.

A case is a number of partitions and any of these words, joined by "+", such as 1000+xfs+three:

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
import json
import os
import pathlib
import random
import subprocess
import sys
import threading
import time

from . import clusters, lifetime
from .brokers import BROKERS, ROOT, kafka_jars, level_ground, load_generator, run

IOPS, BANDWIDTH = 3000, 125 << 20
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


class LimitedDisk:
    """A file system on a loop device, with a cgroup that limits the writes to it. `cleanup` removes both."""

    def __init__(self, cleanup, path, is_xfs):
        image = path.with_name(f"{path.name}.image")
        path.mkdir(parents=True)
        run("truncate", "--size", "16G", image)
        cleanup.callback(image.unlink)
        device = run("losetup", "--find", "--show", image).strip()
        cleanup.callback(run, "losetup", "--detach", device)
        self.block = pathlib.Path("/sys/block") / pathlib.Path(device).name
        # A cloud volume has no volatile cache, so a sync sends no flush.
        (self.block / "queue/write_cache").write_text("write through")
        cleanup.callback((self.block / "queue/write_cache").write_text, "write back")
        run(*(["mkfs.xfs"] if is_xfs else ["mkfs.ext4", "-E", "lazy_itable_init=0,lazy_journal_init=0"]), "-q", device)
        run("mount", device, path)
        cleanup.callback(run, "umount", path)
        root, number = pathlib.Path("/sys/fs/cgroup"), (self.block / "dev").read_text().strip()
        is_v1 = (root / "blkio").exists()
        self.cgroup = (root / "blkio" if is_v1 else root) / f"sapwood-bench-{os.getpid()}-{self.block.name}"
        self.cgroup.mkdir()
        cleanup.callback(self.cgroup.rmdir)
        if is_v1:
            (self.cgroup / "blkio.throttle.write_iops_device").write_text(f"{number} {IOPS}")
            (self.cgroup / "blkio.throttle.write_bps_device").write_text(f"{number} {BANDWIDTH}")
        else:
            (self.cgroup / "io.max").write_text(f"{number} wiops={IOPS} wbps={BANDWIDTH}")

    def limit(self, broker):
        (self.cgroup / "cgroup.procs").write_text(str(broker.process.pid))

    def written(self):
        """Returns the number of writes and of bytes so far."""
        fields = (self.block / "stat").read_text().split()
        return int(fields[4]), int(fields[6]) * 512


def measure(name, directory, case, scale):
    """Runs one case on new brokers and disks, and returns its figures."""
    partitions, *words = case.split("+")
    if not partitions.isdigit() or set(words) - WORDS or {"three", "restart"} <= set(words):
        sys.exit(f"invalid case {case}\n{__doc__}")
    partitions, is_cluster = int(partitions), "three" in words
    with contextlib.ExitStack() as cleanup:
        paths = [directory / str(number + 1) for number in range(clusters.NODES if is_cluster else 1)]
        disks = [LimitedDisk(cleanup, path, "xfs" in words) for path in paths]
        system = clusters.Cluster(name, directory) if is_cluster else BROKERS[name](paths[0])
        nodes = system.nodes if is_cluster else [system]
        cleanup.callback(lambda: [node.kill() for node in nodes if node.process])
        system.start()
        create_topic(system, partitions)
        for node, disk, path in zip(nodes, disks, paths):
            while len(list(path.glob(f"data/{TOPIC}-*/partition.metadata"))) < partitions:
                node.check_alive()
                time.sleep(0.5)
            disk.limit(node)
        level_ground()
        if "group" in words:
            cleanup.enter_context(consuming(system))
        with stalled_checkpoints(nodes if "stalled" in words else []):
            figures = bulk(system, disks, scale) if "bulk" in words else steady(system, disks, directory, words, scale)
        if "restart" in words:
            system.kill()
            figures["start after kill -9, s"] = system.begin(lambda: (disks[0].limit(system), lifetime.wait_for(system, partitions)))
    return {f"{case}: {figure}": value for figure, value in figures.items()}


def create_topic(system, partitions):
    """Creates a large topic in two steps, because Kafka refuses a request that needs more than 10,000 metadata records."""
    system.create(TOPIC, {}, min(partitions, PARTITIONS_PER_REQUEST))
    if partitions > PARTITIONS_PER_REQUEST:
        admin = clusters.client().admin
        client = admin.AdminClient({"bootstrap.servers": f"127.0.0.1:{system.port}"})
        client.create_partitions([admin.NewPartitions(TOPIC, partitions)])[TOPIC].result()


@contextlib.contextmanager
def stalled_checkpoints(nodes):
    """Holds each checkpointer thread at its next system call. At the end, kills the brokers before they can catch up."""
    with contextlib.ExitStack() as cleanup:
        for node in nodes:
            for thread in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
                if (thread / "comm").read_text().startswith("checkpointer"):
                    words = ["strace", "-qq", "-o", os.devnull, "-e", "inject=all:delay_enter=1000s", "-p", thread.name]
                    cleanup.callback(cleanup.enter_context(subprocess.Popen(words, stderr=subprocess.DEVNULL)).kill)
            cleanup.callback(node.process.kill)
        yield


def counters(system, disks):
    """Returns the time, the processor time of all brokers, and the mean writes and bytes of a disk."""
    writes, size = zip(*(disk.written() for disk in disks))
    return time.monotonic(), system.cpu(), sum(writes) / len(disks), sum(size) / len(disks)


def steady(system, disks, directory, words, scale):
    values, seconds = directory / "values", max(int(SECONDS * scale), 1)
    values.write_text("".join(f"{log_line(random.Random(number))}\n" for number in range(1000)))
    java = ["java", "-cp", f"{kafka_jars()}/*", "workloads/Steady.java"]
    program = [sys.executable, "-B", "-m", "workloads.steady"] if "librdkafka" in words else java
    load = [f"127.0.0.1:{system.port}", TOPIC, values, "zstd" if "zstd" in words else "none", RATE, WARM_UP_SECONDS, seconds]
    program = ["timeout", str(WARM_UP_SECONDS + seconds + BEHIND_SECONDS_MAX), *program]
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


def bulk(system, disks, scale):
    program, count = load_generator(), int(3_000_000 * scale)
    before = counters(system, disks)
    run(program, "-b", f"127.0.0.1:{system.port}", "-q", "-P", "-t", TOPIC, "-s", str(SIZE), "-c", str(count), "-a", "-1")
    took, _, _, size = (now - then for now, then in zip(counters(system, disks), before))
    return {"% of the bandwidth": count * SIZE / took / BANDWIDTH * 100, "bytes written per byte": size / (count * SIZE)}


@contextlib.contextmanager
def consuming(system):
    settings = {"bootstrap.servers": f"127.0.0.1:{system.port}", "group.id": "indexers", "auto.commit.interval.ms": 1000}
    consumer, done = clusters.client().Consumer(settings | {"fetch.min.bytes": 500_000}), threading.Event()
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
