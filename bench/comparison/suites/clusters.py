"""C1 to C5, on three brokers: throughput, latency, failover, idle partitions, and a growing topic.

    C1   records of 1 KB at full speed, with and without the sync
    C2   200 records of 1 KB per second: the time until the acknowledgement; it runs as a part of C1
    C3   a producer's longest wait after the leader is killed, stopped cleanly, or frozen ("silent")
    C4   the cost of 3,000 idle partitions
    C5   200 records of 1 KB per second to a topic that grows from one replica to three, at the default limit of 100 MiB/s

Topics have three replicas and min.insync.replicas=2, and the producers use acks=all. C3 restarts a broker after each failure, so
its JVMs cannot be warm. It takes half an hour per round. Its client gives up on a frozen broker after five seconds, whereas
librdkafka's default is a minute.
"""

import pathlib
import signal
import statistics
import time

from ..cluster import NODES
from ..loads import GB, LARGE_BATCHED, command, new_topic, produce, warm_up_records
from ..machine import await_idle_disk
from ..options import fixed, scaled
from ..programs import run
from ..warm_up import warm_up

BROKERS = ["sapwood", "kafka"]


def c1(trial):
    """C1 and C2: produces records of 1 KB with acks=all, at full speed and at 200 per second."""
    cluster = trial.cluster().start()
    warm_up_records(cluster)
    figures = {}
    for label, config in (("synced", cluster.sync), ("unsynced", cluster.nosync)):
        topic = new_topic(cluster, config)
        count = scaled(300_000, 1000)
        cpu, seconds = produce(cluster, topic, 1000, count, -1, LARGE_BATCHED)
        figures[f"C1 {label} MB/s"] = count * 1000 / 1e6 / seconds
        figures[f"C1 {label} CPU-s/GB, all brokers"] = cpu / (count * 1000 / GB)
        cluster.delete(topic)
        took = steady_latencies(cluster, new_topic(cluster, config, await_idle_disk), scaled(4_000, 100))
        figures[f"C2 {label} p50 ms"] = took[len(took) // 2] * 1000
        figures[f"C2 {label} p99 ms"] = took[len(took) * 99 // 100] * 1000
    figures["C1 memory MB, all brokers"] = cluster.resident() / 1e6
    return figures


def steady_latencies(cluster, topic, count):
    """Returns the sorted acknowledgement latencies in seconds, at 200 records per second."""
    shipper = Shipper(cluster, topic)
    # The first record also waits for the connection, and for the followers to find a new partition.
    shipper.send()
    shipper.producer.flush(60)
    shipper.acked.clear()
    for _ in range(count):
        shipper.send()
        shipper.wait(0.005)
    shipper.producer.flush(60)
    return sorted(done - sent for sent, done in shipper.acked)


class Shipper:
    """A producer that records when each record was sent, and when it was acknowledged."""

    def __init__(self, cluster, topic):
        self.topic, self.acked = topic, []
        settings = {"bootstrap.servers": cluster.bootstrap(), "acks": "all", "linger.ms": 0, "message.timeout.ms": 120_000}
        backoff = {"retry.backoff.ms": 10, "retry.backoff.max.ms": 50, "reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 50}
        # By default, librdkafka waits a minute before it gives up on a frozen broker.
        timeouts = {"socket.timeout.ms": 5000, "topic.metadata.refresh.interval.ms": 1000}
        self.producer = cluster.kafka.Producer(settings | backoff | timeouts | {"log_level": 2})

    def send(self):
        sent = time.monotonic()
        on_delivery = lambda error, _: error is None and self.acked.append((sent, time.monotonic()))
        self.producer.produce(self.topic, b"x" * 1000, on_delivery=on_delivery)

    def wait(self, seconds):
        """Polls for acknowledgements for this many seconds."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.producer.poll(left)


def c3(trial):
    """Measures the longest latency of the records sent after the leader was killed, stopped cleanly, or frozen ("silent")."""
    cluster = trial.cluster().start()
    ends = {"killed": signal.SIGKILL, "stopped": signal.SIGTERM, "silent": signal.SIGSTOP}
    figures = {}
    for label, end in ends.items():
        # A frozen broker is only fenced when its session expires. That is slow, so this case gets fewer runs.
        pauses = []
        attempts = scaled(10 if label == "silent" else 50, fixed(3, 1))
        for attempt in range(attempts):
            topic = f"failover-{label}-{attempt}"
            cluster.create(topic, cluster.nosync)
            shipper = Shipper(cluster, topic)
            # librdkafka looks for lost leaders once a second. Spread the failures over that period, or every long pause
            # would have the same length.
            failure_time = time.monotonic() + 0.5 + attempt / attempts
            while len(shipper.acked) < 100 or time.monotonic() < failure_time:
                shipper.send()
                shipper.wait(0.005)
            leader = cluster.leader(topic)
            began = time.monotonic()
            leader.process.send_signal(end)
            is_there = lambda: label != "silent" and leader.process.poll() is None
            while is_there() or not any(sent > began + 0.5 for sent, _ in shipper.acked):
                shipper.send()
                shipper.wait(0.005)
            shipper.producer.flush(60)
            pauses.append(max(done - sent for sent, done in shipper.acked if sent > began))
            leader.kill()
            leader.start()
            cluster.await_whole(topic)
        figures[f"C3 leader {label}: p50 s"] = statistics.median(pauses)
        figures[f"C3 leader {label}: longest s"] = max(pauses)
    return figures


def at_rest(cluster):
    """Returns the memory, the CPU time per second, and the inter-broker bytes per second of an idle cluster."""
    sent = lambda: int(pathlib.Path("/proc/net/dev").read_text().split("lo:")[1].split()[8])
    seconds = fixed(30, 1)
    warm_up(cluster, lambda: time.sleep(fixed(10, 1)))
    cpu, said = cluster.cpu(), sent()
    time.sleep(seconds)
    return cluster.resident(), (cluster.cpu() - cpu) / seconds, (sent() - said) / seconds


def c4(trial):
    """Measures the cost of idle partitions, each with a replica on every broker."""
    cluster = trial.cluster().start()
    count = fixed(3000, 30)
    empty = at_rest(cluster)
    cluster.create("idle", cluster.nosync, partitions=count)
    cluster.await_whole("idle")
    memory, cpu, said = at_rest(cluster)
    return {
        "C4 KB of memory for each replica": (memory - empty[0]) / NODES / count / 1000,
        "C4 CPU ms a second, all brokers, empty": empty[1] * 1000,
        f"C4 CPU ms a second, all brokers, {count} partitions": cpu * 1000,
        "C4 KB a second among brokers, empty": empty[2] / 1000,
        f"C4 KB a second among brokers, {count} partitions": said / 1000,
    }


def c5(trial):
    """Produces 200 records of 1 KB per second while the topic gets two more replicas."""
    cluster = trial.cluster().start()
    warm_up_records(cluster)
    topic = "growing"
    count = scaled(2_000_000, 1000)
    cluster.create(topic, cluster.nosync | {"min.insync.replicas": "1"}, replicas=1)
    produce(cluster, topic, 1000, count, -1, LARGE_BATCHED)
    before = steady_latencies(cluster, topic, fixed(2_000, 100))
    shipper = Shipper(cluster, topic)
    began = time.monotonic()
    run(*command(cluster, "topic", "alter", topic, "--replicas", NODES))
    while not shipper.acked or not cluster.is_whole(topic):
        # Check rarely: a check takes a few milliseconds, during which no acknowledgements are polled.
        for _ in range(400):
            shipper.send()
            shipper.wait(0.005)
    took = time.monotonic() - began
    shipper.producer.flush(60)
    during = sorted(done - sent for sent, done in shipper.acked)
    figures = {f"C5 {label} p99 ms": values[len(values) * 99 // 100] * 1000 for label, values in (("alone", before), ("growing", during))}
    return figures | {f"C5 seconds until all have {count * 1000 / GB:g} GB": took}


PARTS = {"C1": c1, "C3": c3, "C4": c4, "C5": c5}
