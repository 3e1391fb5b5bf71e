"""The cost of TLS and of many ACL entries, and the isolation from noisy clients."""

import functools
import ssl
import struct
import sys
import time

from .. import wire
from ..loads import GB, UNBATCHED, bench, command, new_name, topic_flags, warm_up_records
from ..machine import free_port, reset_machine
from ..options import fixed, scaled
from ..programs import background, run, sapwood
from ..warm_up import warm_up

BROKERS = ["sapwood", "kafka"]
SIZE = 1000
CREATE_ACLS = 30
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
LOGINS = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_quiet="quiet" user_noisy="noisy";'


class Secured:
    """Starts a broker that also has a TLS listener and a SASL listener."""

    def __init__(self, trial, settings=None):
        self.broker = trial.broker(settings)
        self.tls_port = free_port()
        self.sasl_port = free_port()
        self.keys = trial.directory / "keys"
        run(sapwood(), "server", "secure", self.keys, "--host", "localhost")
        self.tls_context = ssl.create_default_context(cafile=self.keys / "ca.pem")
        settings = self.broker.settings
        settings["listeners"] += f",SSL://127.0.0.1:{self.tls_port},USERS://127.0.0.1:{self.sasl_port}"
        settings["advertised.listeners"] += f",SSL://localhost:{self.tls_port},USERS://127.0.0.1:{self.sasl_port}"
        settings["listener.security.protocol.map"] += ",SSL:SSL,USERS:SASL_PLAINTEXT"
        settings["ssl.keystore.type"] = "PEM"
        settings["ssl.keystore.location"] = self.keys / "localhost.pem"
        settings["listener.name.users.sasl.enabled.mechanisms"] = "PLAIN"
        settings["listener.name.users.plain.sasl.jaas.config"] = LOGINS
        self.broker.start()

    def over_tls(self):
        """Returns the connection flags for TLS."""
        return ["-b", f"localhost:{self.tls_port}", "-X", "security.protocol=SSL", "-X", f"ssl.ca.location={self.keys}/ca.pem"]

    def connect_over_tls(self):
        return self.tls_context.wrap_socket(wire.connect(self.tls_port), server_hostname="localhost")

    def as_user(self, name):
        """Returns the connection flags for a user whose password equals the user name."""
        settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": name, "sasl.password": name}
        return ["-b", f"127.0.0.1:{self.sasl_port}", *(part for key, value in settings.items() for part in ("-X", f"{key}={value}"))]


def traffic(how, trial):
    """Measures CPU seconds per GB written and read."""
    secured = Secured(trial)
    broker = secured.broker
    connection = secured.over_tls() if how == "TLS" else None

    def write_and_read(count):
        topic = new_name()
        before = broker.cpu()
        bench(broker, "produce", "-t", topic, "-n", count, "-s", SIZE, "--batch", "1MB", connection=connection)
        between = broker.cpu()
        # A cold Kafka may take longer than the default to create its offsets topic, and form the first group.
        bench(broker, "consume", "-t", topic, "-n", count, "--idle-timeout", "2m", connection=connection)
        after = broker.cpu()
        broker.delete(topic)
        size = count * SIZE / GB
        return {f"write, {how}: CPU-s/GB": (between - before) / size, f"read, {how}: CPU-s/GB": (after - between) / size}

    warm_up(broker, lambda: write_and_read(fixed(300_000, 1000)))
    reset_machine()
    return write_and_read(scaled(1_000_000, 1000))


def crowd(trial):
    """Measures the cost of accepting a TLS connection, and of keeping it open."""
    secured = Secured(trial)
    broker = secured.broker
    count = scaled(2000, 20)

    def connect_and_close():
        """Holds one connection at a time, so that the measured ones cannot reuse the memory of many."""
        for _ in range(count):
            secured.connect_over_tls().close()

    warm_up(broker, connect_and_close)
    cpu = broker.cpu()
    memory = broker.resident()
    began = time.monotonic()
    for _ in range(count):
        trial.cleanup.enter_context(secured.connect_over_tls())
    took = time.monotonic() - began
    time.sleep(1)
    return {
        "TLS connection: ms to establish": took * 1e3 / count,
        "TLS connection: CPU us": (broker.cpu() - cpu) * 1e6 / count,
        "TLS connection: KB": max(broker.resident() - memory, 0) / 1e3 / count,
    }


def cost_of_request(broker, topic):
    """Returns the CPU microseconds per request with one record."""
    count = scaled(100_000, 500)
    load = lambda: bench(broker, "produce", "-t", topic, "-n", count, "-s", 100, "--acks", 1, *UNBATCHED, "--in-flight", 5)
    warm_up(broker, load)
    reset_machine()
    before = broker.cpu()
    load()
    return (broker.cpu() - before) * 1e6 / count


def requests(trial):
    return {"one record per request: CPU us": cost_of_request(Secured(trial).broker, "plain")}


def acls(trial):
    """Measures requests against 10,000 ACL entries, one of which authorizes the client."""
    broker = Secured(trial, AUTHORIZER).broker
    count = fixed(10_000, 1000)
    connection = wire.connect(broker.port)
    for first in range(0, count, 1000):
        entries = b"".join(
            b"\x02" + wire.text(f"topic-{number}") + b"\x03" + wire.text(f"User:{number or 'ANONYMOUS'}") + wire.text("*") + b"\x04\x03"
            for number in range(first, first + 1000)
        )
        wire.ask(connection, CREATE_ACLS, 1, struct.pack(">i", 1000) + entries)
    connection.close()
    return {f"one record per request, {count:,} ACL entries: CPU us": cost_of_request(broker, "topic-0")}


def beside_noise(broker, quiet, noisy, *noise):
    """Returns the p99 in ms of a client at 1,000 records/s, alone and next to others at full speed. Nothing waits for the disk."""
    seconds = fixed(6, 1)
    topic = topic_flags(broker.nosync)
    load = ["-t", "quiet", "-r", 1000, "-s", SIZE, "--acks", "all", "-d", f"{seconds}s", *topic]
    p99 = lambda: bench(broker, "produce", *load, connection=quiet)["aggregatedPublishLatency99pct"]
    warm_up_records(broker)
    reset_machine()
    warm_up(broker, p99)
    alone = p99()
    others = command(broker, "bench", "produce", "-t", "noisy", "-s", SIZE, *noise, "-d", f"{seconds + 3}s", *topic, connection=noisy)
    with background("nice", "-n", 19, *others) as process:
        time.sleep(fixed(2, 0))
        beside = p99()
        if process.poll():
            sys.exit("the noisy clients have failed")
    return alone, beside


def neighbour(trial):
    """Four noisy connections of the same tenant."""
    alone, beside = beside_noise(Secured(trial).broker, None, None, "-c", 4, "--batch", "1MB")
    return {"p99 alone: ms": alone, "p99 alongside four noisy connections: ms": beside, "p99, noisy by alone": beside / alone}


def tenant(trial):
    """A hundred noisy connections of another tenant."""
    secured = Secured(trial)
    _, beside = beside_noise(secured.broker, secured.as_user("quiet"), secured.as_user("noisy"), "-c", fixed(100, 4))
    return {"p99 alongside a tenant with a hundred connections: ms": beside}


PARTS = {
    "plaintext": functools.partial(traffic, "plaintext"),
    "tls": functools.partial(traffic, "TLS"),
    "crowd": crowd,
    "neighbour": neighbour,
    "tenant": tenant,
    "requests": requests,
    "acls": acls,
}
