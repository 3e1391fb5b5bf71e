"""C1 to C5, on three brokers: replicated throughput and latency, failover time, the cost of idle partitions, and the latency while a
topic gets more replicas."""

import pathlib
import signal
import statistics
import sys
import time

from .brokers import BROKERS, GB, TARGET, Kafka, await_calm_disk, built, free_port, kafka_jars, run
from .throughput import Load

NODES = 3
CLIENT = "confluent-kafka==2.16.1"
# Settings for both Sapwood and Kafka: three replicas, of which two must be in sync.
SHARED = (
    f"default.replication.factor={NODES}\nmin.insync.replicas=2\noffsets.topic.replication.factor={NODES}\n"
    "broker.session.timeout.ms=9000\n"
)


def client():
    """Imports librdkafka's Python binding. Installs it in cargo's target directory if necessary."""
    place = TARGET / "bench" / "python"
    if not (place / "confluent_kafka").exists():
        run(sys.executable, "-m", "pip", "install", "--quiet", "--target", place, CLIENT)
    if str(place) not in sys.path:
        sys.path.insert(0, str(place))
    import confluent_kafka
    import confluent_kafka.admin

    return confluent_kafka


def node(kind, number, voters, directory, identity):
    """Returns one node of a cluster, which is both broker and controller."""

    class Node(BROKERS[kind]):
        def properties(self):
            path, controller = self.directory / "server.properties", voters[number - 1]
            quorum = ",".join(f"{id}@127.0.0.1:{port}" for id, port in enumerate(voters, 1))
            path.write_text(
                f"process.roles=broker,controller\nnode.id={number}\nlisteners=PLAINTEXT://127.0.0.1:{self.port},"
                f"CONTROLLER://127.0.0.1:{controller}\nadvertised.listeners=PLAINTEXT://127.0.0.1:{self.port}\n"
                f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters={quorum}\n"
                f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\nlog.dirs={self.directory / 'data'}\n{SHARED}"
            )
            return path

        def command(self):
            if not issubclass(BROKERS[kind], Kafka):
                return super().command()
            java, file = ["java", "-cp", f"{kafka_jars()}/*"], self.properties()
            run(*java, "kafka.tools.StorageTool", "format", "-t", identity, "-c", file)
            return ["java", "-Xmx1G", "-Xms1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", *java[1:], "kafka.Kafka", file]

    return Node(directory)


class Cluster:
    """A cluster of three brokers, with the interface of a single one."""

    reads = True

    def __init__(self, name, directory):
        self.name, self.directory = name, directory
        directory.mkdir(exist_ok=True)
        kind, voters = BROKERS[name], [free_port() for _ in range(NODES)]
        self.sync, self.nosync = kind.sync, kind.nosync
        # Any 16 bytes in base64 will do. Only Kafka's format tool needs a cluster id.
        identity = "MkU3OEVBNTcwNTJENDM2Qk"
        self.nodes = [node(name, number, voters, directory / str(number), identity) for number in range(1, NODES + 1)]

    def start(self):
        for one in self.nodes:
            one.begin(lambda: None)
        for one in self.nodes:
            one.await_answer()
        self.kafka = client()
        self.admin = self.kafka.admin.AdminClient({"bootstrap.servers": self.bootstrap(), "log_level": 2})
        end = time.monotonic() + 60
        while len(self.admin.list_topics(timeout=30).brokers) < NODES:
            if time.monotonic() > end:
                sys.exit(f"{self.name}: not all brokers are up\n{self.nodes[0].said()}")
            time.sleep(0.1)
        return self

    def bootstrap(self):
        return ",".join(f"127.0.0.1:{one.port}" for one in self.nodes)

    @property
    def port(self):
        return self.nodes[0].port

    def cpu(self):
        return sum(one.cpu() for one in self.nodes)

    def resident(self):
        return sum(one.resident() for one in self.nodes)

    def create(self, topic, settings, partitions=1, replicas=NODES):
        new = self.kafka.admin.NewTopic(topic, num_partitions=partitions, replication_factor=replicas, config=settings)
        self.admin.create_topics([new], operation_timeout=60, request_timeout=60)[topic].result()

    def delete(self, topic):
        self.admin.delete_topics([topic])[topic].result()

    def leader(self, topic):
        """Returns the leader of the topic's only partition."""
        while (leader := self.admin.list_topics(topic, timeout=30).topics[topic].partitions[0].leader) < 1:
            time.sleep(0.05)
        return self.nodes[leader - 1]

    def stop(self):
        for one in self.nodes:
            if one.process is not None and one.process.poll() is None:
                one.process.terminate()
        for one in self.nodes:
            one.stop()


def c1(cluster, program, scale):
    """C1 and C2: produces records of 1 KB with acks=all, at full speed and at 200 per second."""
    load = Load(program, cluster, scale)
    load.produce(load.topic(cluster.nosync), 1000, load.counted(50_000), -1, "linger.ms=5")  # Warms up the JVM.
    figures = {}
    for label, config in (("synced", cluster.sync), ("unsynced", cluster.nosync)):
        topic, count = load.topic(config), load.counted(300_000)
        cpu, seconds = load.produce(topic, 1000, count, -1, "linger.ms=5", "queue.buffering.max.messages=100000")
        figures[f"C1 {label} MB/s"] = count * 1000 / 1e6 / seconds
        figures[f"C1 {label} CPU-s/GB, all brokers"] = cpu / (count * 1000 / GB)
        cluster.delete(topic)
        took = steady_latencies(cluster, load.topic(config, await_calm_disk), load.counted(4_000))
        figures[f"C2 {label} p50 ms"] = took[len(took) // 2] * 1000
        figures[f"C2 {label} p99 ms"] = took[len(took) * 99 // 100] * 1000
    figures["C1 memory MB, all brokers"] = cluster.resident() / 1e6
    return figures


def steady_latencies(cluster, topic, count):
    """Returns the sorted acknowledgement latencies in seconds, at 200 records per second."""
    shipper = Shipper(cluster, topic)
    for _ in range(count):
        shipper.send()
        shipper.wait(0.005)
    shipper.producer.flush(60)
    return sorted(done - sent for sent, done in shipper.acked)


class Shipper:
    """A producer that notes when each record was sent, and when it was acknowledged."""

    def __init__(self, cluster, topic):
        self.topic, self.acked = topic, []
        settings = {"bootstrap.servers": cluster.bootstrap(), "acks": "all", "linger.ms": 0, "message.timeout.ms": 120_000}
        backoff = {"retry.backoff.ms": 10, "retry.backoff.max.ms": 50, "reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 50}
        # By default, librdkafka waits a minute before it gives up on a frozen broker.
        patience = {"socket.timeout.ms": 5000, "topic.metadata.refresh.interval.ms": 1000}
        self.producer = cluster.kafka.Producer(settings | backoff | patience | {"log_level": 2})

    def send(self):
        sent = time.monotonic()
        note = lambda error, _: error is None and self.acked.append((sent, time.monotonic()))
        self.producer.produce(self.topic, b"x" * 1000, on_delivery=note)

    def wait(self, seconds):
        """Polls for acknowledgements for this many seconds."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.producer.poll(left)


def c3(cluster, scale):
    """Measures the longest latency of the records sent after the leader was killed, stopped cleanly, or frozen ("silent")."""
    ends = {"killed": signal.SIGKILL, "stopped": signal.SIGTERM, "silent": signal.SIGSTOP}
    figures = {}
    for label, end in ends.items():
        # A frozen broker is only fenced when its session expires. That is slow, so this case gets fewer runs.
        pauses, count = [], max(int((10 if label == "silent" else 50) * scale), 3)
        for turn in range(count):
            topic = f"failover-{label}-{turn}"
            cluster.create(topic, cluster.nosync)
            shipper = Shipper(cluster, topic)
            while len(shipper.acked) < 100:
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
            wait_until_whole(cluster, topic)
        figures[f"C3 leader {label}: p50 s"] = statistics.median(pauses)
        figures[f"C3 leader {label}: longest s"] = max(pauses)
    return figures


def is_whole(cluster, topic):
    """Returns whether all three replicas of every partition are in sync."""
    partitions = cluster.admin.list_topics(topic, timeout=30).topics[topic].partitions.values()
    return all(len(partition.isrs) == NODES for partition in partitions)


def wait_until_whole(cluster, topic):
    end = time.monotonic() + 120
    while not is_whole(cluster, topic):
        if time.monotonic() > end:
            sys.exit(f"{cluster.name}: not all brokers are in sync")
        time.sleep(0.05)


def at_rest(cluster, seconds=30):
    """Returns the memory, the CPU time per second, and the inter-broker bytes per second of an idle cluster."""
    sent = lambda: int(pathlib.Path("/proc/net/dev").read_text().split("lo:")[1].split()[8])
    time.sleep(10)
    cpu, said = cluster.cpu(), sent()
    time.sleep(seconds)
    return cluster.resident(), (cluster.cpu() - cpu) / seconds, (sent() - said) / seconds


def c4(cluster, _, count=3000):
    """Measures the cost of `count` idle partitions, each with a replica on every broker."""
    empty = at_rest(cluster)
    cluster.create("idle", cluster.nosync, partitions=count)
    wait_until_whole(cluster, "idle")
    memory, cpu, said = at_rest(cluster)
    return {
        "C4 KB of memory for each replica": (memory - empty[0]) / NODES / count / 1000,
        "C4 CPU ms a second, all brokers, empty": empty[1] * 1000,
        f"C4 CPU ms a second, all brokers, {count} partitions": cpu * 1000,
        "C4 KB a second among brokers, empty": empty[2] / 1000,
        f"C4 KB a second among brokers, {count} partitions": said / 1000,
    }


def c5(cluster, program, scale):
    """Produces 200 records of 1 KB per second while the topic gets two more replicas."""
    topic, load = "growing", Load(program, cluster, scale)
    cluster.create(topic, cluster.nosync | {"min.insync.replicas": "1"}, replicas=1)
    load.produce(topic, 1000, load.counted(2_000_000), -1, "linger.ms=5", "queue.buffering.max.messages=100000")
    before, shipper = steady_latencies(cluster, topic, 2_000), Shipper(cluster, topic)
    began = time.monotonic()
    run(built("sapwood"), "-b", cluster.bootstrap(), "topic", "alter", topic, "--replicas", str(NODES))
    while not is_whole(cluster, topic):
        # Check rarely: a check takes a few milliseconds, during which no acknowledgements are polled.
        for _ in range(400):
            shipper.send()
            shipper.wait(0.005)
    took = time.monotonic() - began
    shipper.producer.flush(60)
    during = sorted(done - sent for sent, done in shipper.acked)
    figures = {f"C5 {label} p99 ms": values[len(values) * 99 // 100] * 1000 for label, values in (("alone", before), ("growing", during))}
    return figures | {"C5 seconds until all have 2 GB" if scale == 1 else "C5 seconds until all have it": took}
