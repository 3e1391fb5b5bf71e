"""The dimensions of a cluster."""

from ... import leaders
from ...brokers import BROKERS
from ...loads import new_name
from ...machine import free_port
from . import probes, requests
from .dimension import BUSY, RECORD, Dimension
from .meter import Meter


def failover(state):
    """Measures the other brokers after the active controller is killed, until they are idle. List it last: it leaves a cold broker."""
    failure = leaders.Failover(state.cluster, state.topics)
    meter = Meter(failure.survivors)
    meter.calibrate()
    before = meter.total()
    failure.victim.kill()
    failure.await_leaders()
    failure.await_shrunk()
    meter.await_idle()
    cost = meter.cost_since(before)
    failure.victim.start()
    failure.await_whole()
    # The next size must find the leaders evenly spread.
    leaders.elect_preferred(failure.survivors[0])
    state.meter.await_idle()
    state.connect(state.cluster.leader(BUSY))
    return {"a failover, CPU ms": cost.cpu * 1e3}


class Partitions(Dimension):
    """Idle partitions with three replicas, on three brokers."""

    unit = "partitions on three brokers"
    smallest = 250, 3
    probes = [
        probes.idle,
        probes.memory,
        probes.request("one acks=all record", lambda state: requests.produce(state.connection, BUSY, [RECORD], acks=-1)),
        failover,
    ]

    def open(self):
        self.topics = []
        self.cluster = self.trial.cluster()
        self.nodes += map(self.configured, self.cluster.nodes)
        self.cluster.start()
        self.create(BUSY, 1)
        self.connect(self.cluster.leader(BUSY))

    def add(self, numbers):
        for chunk in requests.chunks(numbers):
            self.create(f"idle-{chunk.start}", len(chunk))

    def create(self, topic, partitions):
        self.cluster.create(topic, {}, partitions)
        self.cluster.await_whole(topic)
        self.topics.append(topic)


class Brokers(Dimension):
    """The first broker is the only controller. The costs are the sums over all brokers."""

    unit = "brokers"
    smallest = 1, 1
    # Sixteen JVMs would need 16 GB for their heaps.
    skipped = ("kafka",)
    probes = [
        probes.idle,
        probes.produce,
        probes.metadata,
        probes.change("create one more topic", lambda state: requests.create_topics(state.connection, [new_name()])),
    ]

    def open(self):
        self.voters = [free_port()]
        self.use(self.node(1).start())

    def add(self, numbers):
        for number in range(len(self.nodes) + 1, numbers.stop + 1):
            node = self.node(number)
            node.settings |= {"node.id": number, "process.roles": "broker", "listeners": f"PLAINTEXT://{node.address}"}
            self.nodes.append(node.start())
        requests.with_retries(self.check_brokers)

    def node(self, number):
        node = BROKERS[self.trial.name](self.trial.directory / str(number), voters=self.voters)
        self.trial.cleanup.callback(node.stop)
        return self.configured(node)

    def check_brokers(self):
        if requests.metadata(self.connection, BUSY)[0] < len(self.nodes):
            raise requests.NotReady("not all brokers are up")
