"""A tenant's p99 beside the hostile tenant of the tests, which attacks on 100 connections.

The broker runs in a control group of 512 MB, so this needs root. The attacker has idle priority, so that the result
shows the broker's work and not the attacker's. The target is three times the quiet p99.
"""

import subprocess
import sys
import time

from ..cgroups import ControlGroup
from ..loads import bench, command
from ..machine import await_idle_disk, free_port
from ..options import fixed
from ..programs import ROOT, TARGET, run

BROKERS = ["sapwood"]
MEMORY = 512_000_000


def attacker():
    """Builds the hostile tenant, and returns its path. These flags reuse the build of the tests."""
    run("cargo", "build", "--profile=test", "--workspace", "--example", "hostile-tenant", "--test", "sim", cwd=ROOT)
    return TARGET / "debug" / "examples" / "hostile-tenant"


def start_broker(trial, logins, http):
    """Starts a broker with ACLs inside the control group, from which it derives its budget."""
    group = ControlGroup(trial.cleanup, "memory", "hostile")
    group.set("memory.limit_in_bytes" if group.is_v1 else "memory.max", MEMORY)
    broker = trial.broker()
    for key in ("listeners", "advertised.listeners"):
        broker.settings[key] += f",SASL_PLAINTEXT://{logins}"
    broker.settings["listener.security.protocol.map"] += ",SASL_PLAINTEXT:SASL_PLAINTEXT"
    broker.settings |= {
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "http.listener": http,
        "schema.registry.enable": "true",
    }
    broker.wrapper = ["sh", "-ec", 'echo $$ > "$0/cgroup.procs"; exec "$@"', str(group.path)]
    return broker.start()


def latency(trial):
    """Measures the p99 of a tenant that waits for the disk, alone and during the attack."""
    program = attacker()
    logins, http = (f"127.0.0.1:{free_port()}" for _ in range(2))
    broker = start_broker(trial, logins, http)
    run(*command(broker, "user", "create", "eve", "--password", "secret"))
    load = ["-t", "quiet", "-r", 200, "-s", 1000, "--acks", "all", "-d", f"{fixed(30, 1)}s"]
    p99 = lambda: bench(broker, "produce", *load)["aggregatedPublishLatency99pct"]
    p99()
    await_idle_disk()
    alone = p99()
    attack = subprocess.Popen(["chrt", "--idle", "0", program, broker.address, logins, http, "3600"], stdout=subprocess.PIPE)
    try:
        attack.stdout.readline()
        # The attacker opens its connections one after the other.
        time.sleep(fixed(10, 1))
        beside = p99()
        broker.check_alive()
        if attack.poll() is not None:
            sys.exit("the hostile tenant has failed")
    finally:
        attack.kill()
        attack.communicate()
    return {"p99 alone: ms": alone, "p99 beside the hostile tenant: ms": beside, "p99, beside by alone": beside / alone}


PARTS = {"latency": latency}
