"""A cluster of three brokers on this machine."""

import sys
import time

from .brokers import BROKERS
from .machine import free_port
from .programs import confluent_kafka

NODES = 3
# Three replicas, of which two must be in sync. These are Sapwood's defaults, so only the other brokers get them.
SETTINGS = {
    "default.replication.factor": NODES,
    "min.insync.replicas": 2,
    "offsets.topic.replication.factor": NODES,
    "broker.session.timeout.ms": 9000,
}


class Cluster:
    """Three brokers, with the interface of a single one. Their directories are named 1, 2 and 3."""

    reads = True

    def __init__(self, name, directory):
        kind = BROKERS[name]
        voters = [free_port() for _ in range(NODES)]
        self.name = name
        self.sync = kind.sync
        self.nosync = kind.nosync
        settings = {} if name == "sapwood" else SETTINGS
        self.nodes = [kind(directory / str(number), settings, number, voters) for number in range(1, NODES + 1)]
        self.address = self.nodes[0].address

    def start(self):
        for one in self.nodes:
            one.begin(lambda: None)
        for one in self.nodes:
            one.await_answer()
        self.kafka = confluent_kafka()
        self.admin = self.kafka.admin.AdminClient({"bootstrap.servers": self.bootstrap(), "log_level": 2})
        end = time.monotonic() + 60
        while len(self.admin.list_topics(timeout=30).brokers) < NODES:
            if time.monotonic() > end:
                sys.exit(f"{self.name}: not all brokers are up\n{self.nodes[0].said()}")
            time.sleep(0.1)
        return self

    def bootstrap(self):
        return ",".join(f"127.0.0.1:{one.port}" for one in self.nodes)

    def compiling(self):
        return sum(one.compiling() for one in self.nodes)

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

    def is_whole(self, topic):
        """Returns whether all three replicas of every partition are in sync."""
        partitions = self.admin.list_topics(topic, timeout=30).topics[topic].partitions.values()
        return bool(partitions) and all(len(partition.isrs) == NODES for partition in partitions)

    def await_whole(self, topic):
        end = time.monotonic() + 120
        while not self.is_whole(topic):
            if time.monotonic() > end:
                sys.exit(f"{self.name}: not all brokers are in sync")
            time.sleep(0.05)

    def stop(self):
        for one in self.nodes:
            if one.process is not None and one.process.poll() is None:
                one.process.terminate()
        for one in self.nodes:
            one.stop()
