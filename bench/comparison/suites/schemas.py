"""The schema registry with 100,000 schemas, which another registry has left in `_schemas`.

The targets are a second for the load, and a millisecond for the p99 of a lookup by id. The client is this script, on one
connection, so the latencies include its own time. `startup` with --earlier shows the cost to a broker without a registry.
"""

import contextlib
import http.client
import json
import random
import statistics
import sys
import time

from ..loads import command
from ..machine import await_idle_disk, free_port
from ..options import scaled
from ..programs import run

BROKERS = ["sapwood"]
VERSIONS, FIELDS = 10, 10


def schema(name):
    fields = [{"name": f"field_{number}", "type": ["null", "string"], "default": None} for number in range(FIELDS)]
    return json.dumps({"type": "record", "name": name, "fields": fields}, separators=(",", ":"))


def line(number):
    """Returns the key and the value with which Confluent's registry stores the schema with this id."""
    version = {"subject": f"topic-{number // VERSIONS}-value", "version": number % VERSIONS + 1}
    key = {"keytype": "SCHEMA", **version, "magic": 1}
    value = {**version, "id": number, "schema": schema(f"Event{number}"), "deleted": False}
    return "|".join(json.dumps(part, separators=(",", ":")) for part in (key, value)) + "\n"


def timed(connection, method, path, body=None):
    """Sends a request, which must succeed. Returns its time in milliseconds."""
    began = time.perf_counter()
    connection.request(method, path, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
    response = connection.getresponse()
    text, elapsed = response.read(), time.perf_counter() - began
    if response.status != 200:
        sys.exit(f"{method} {path}: {response.status} {text}")
    return elapsed * 1000


def percentiles(name, times):
    cuts = statistics.quantiles(times, n=100)
    return {f"{name}: p50 ms": cuts[49], f"{name}: p99 ms": cuts[98]}


def registry(trial):
    port, count, file = free_port(), scaled(100_000, 100), trial.directory / "schemas"
    broker = trial.broker({"schema.registry.enable": "true", "schema.registry.listener": f"127.0.0.1:{port}"}).start()
    broker.create("_schemas", {"cleanup.policy": "compact"})
    file.write_text("".join(map(line, range(1, count + 1))))
    run(*command(broker, "topic", "produce", "_schemas", "--key-delimiter", "|", "--file", file))
    await_idle_disk()
    memory = broker.resident("RssAnon")
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        load = timed(connection, "GET", f"/schemas/ids/{count}")
        lookups = [timed(connection, "GET", f"/schemas/ids/{random.randint(1, count)}") for _ in range(scaled(20_000, 100))]
        memory = broker.resident("RssAnon") - memory
        names = [f"New{number}" for number in range(scaled(1000, 10))]
        changes = [timed(connection, "POST", f"/subjects/{name}/versions", {"schema": schema(name)}) for name in names]
    figures = {"schemas": count, "topic MB": file.stat().st_size / 1e6, "load ms": load, "memory MB": memory / 1e6}
    return figures | percentiles("lookup by id", lookups) | percentiles("registration", changes)


PARTS = {"registry": registry}
