"""W6 and W11: startup time, and the cost of an idle broker."""

import time

from . import wire
from .brokers import level_ground

PARTITIONS = 2000


def wait_for(broker, count):
    """Waits until `count` partitions have a leader. Polls every millisecond."""
    while (known := wire.leaders(broker.port)) is None or known < count:
        broker.check_alive()
        time.sleep(0.001)


def w6(broker, scale):
    """Measures the time to the first Metadata response with an empty directory, and the restart after kill -9 with 5 KB per partition."""
    count = max(int(PARTITIONS * scale), 10)
    level_ground()
    figures = {"W6 empty start ms": broker.begin(lambda: wait_for(broker, 0)) * 1000}
    wire.create_topic(broker.port, "many", {}, count)
    wait_for(broker, count)
    batch = wire.batch(b"x" * 5000)
    with wire.connect(broker.port) as connection:
        for first in range(0, count, 50):
            wire.produce(connection, "many", range(first, min(first + 50, count)), batch)
    broker.kill()
    figures[f"W6 start after kill -9, {count} partitions, ms"] = broker.begin(lambda: wait_for(broker, count)) * 1000
    return figures


def w11(broker, scale):
    """Measures the memory of an idle broker, and its CPU usage over a minute."""
    broker.begin(lambda: wait_for(broker, 0))
    time.sleep(10)
    before, seconds = broker.cpu(), max(60 * scale, 5)
    time.sleep(seconds)
    figures = {
        "W11 idle RSS MB": broker.resident() / 1e6,
        "W11 idle CPU % of a core": (broker.cpu() - before) / seconds * 100,
    }
    if size := broker.size():
        figures["W11 program MB"] = size / 1e6
    return figures
