"""The dimensions of a broker's clients."""

from ... import wire
from . import probes, requests
from .dimension import BUSY, Dimension
from .requests import LITERAL, PREFIXED


class Acls(Dimension):
    """The entries of other users: in equal parts on the busy topic, on its prefix, on `*`, and on other topics and prefixes."""

    unit = "ACL entries"
    smallest = 600, 2
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        # The client is no super user, because that would skip the entries.
        "allow.everyone.if.no.acl.found": "true",
    }

    def open(self):
        super().open()
        requests.create_acls(self.connection, [requests.acl(BUSY, "ANONYMOUS")])

    def add(self, numbers):
        for chunk in requests.chunks(numbers):
            requests.create_acls(self.connection, list(map(self.entry, chunk)))

    def entry(self, number):
        other = f"other-{number}"
        patterns = [(BUSY, LITERAL), (BUSY[:2], PREFIXED), ("*", LITERAL), (other, LITERAL), (other, PREFIXED)]
        topic, pattern = patterns[number % len(patterns)]
        return requests.acl(topic, other, pattern)

    def create_and_delete(self):
        entry = requests.acl(BUSY, "visitor")
        requests.create_acls(self.connection, [entry])
        requests.delete_acl(self.connection, entry)

    def init_producer_id(self):
        # Kafka refuses while it waits for its next block of ids.
        requests.with_retries(lambda: requests.new_producer_ids(self.connection, 1))

    probes = [
        probes.produce,
        probes.metadata,
        probes.request("InitProducerId", init_producer_id),
        probes.request("create and delete one entry", create_and_delete),
    ]


class Connections(Dimension):
    """Connections that have sent one request."""

    unit = "connections"
    smallest = 500, 2
    settings = {"connections.max.idle.ms": 3_600_000, "max.connections": 100_000}
    probes = [probes.idle, probes.memory, probes.produce]

    def add(self, numbers):
        for _ in numbers:
            requests.metadata(self.trial.cleanup.enter_context(wire.connect(self.broker.port)), BUSY)


class ProducerIds(Dimension):
    """Idempotent producers that have written one record to the busy topic."""

    unit = "producer ids"
    smallest = 4000, 2
    probes = [probes.idle, probes.memory, probes.produce, probes.start]

    def add(self, numbers):
        for chunk in requests.chunks(numbers):
            ids = requests.with_retries(lambda: requests.new_producer_ids(self.connection, len(chunk)))
            requests.produce(self.connection, BUSY, [wire.batch(b"x", producer=one) for one in ids])
