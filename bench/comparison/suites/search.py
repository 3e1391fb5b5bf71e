"""The console's search through 10 GB of log events: its rate, its memory, and its effect on a producer.

It needs 11 GB of disk space. Only Sapwood has a console, so each figure is measured beside `sapwood bench consume`. The
targets are half its rate, and 100 MB.
"""

import concurrent.futures
import json
import random
import signal
import sys
import time
import urllib.parse
import urllib.request

from ..loads import bench, command
from ..machine import free_port
from ..options import fixed, scaled
from ..programs import background

BROKERS = ["sapwood"]
HAS_CASES = True
PARTITIONS, EVENT_BYTES, RATE = 4, 500, 1000
QUIETLY = ["--reporting-interval", "1h"]
# The first two are rejected by their literal text. A comparison must find the field in every event, and every match has a level.
SEARCHES = {
    "rare text": {"value": "connection reset"},
    "a field's value": {"where": "log.level=error"},
    "a comparison": {"where": "http.response.status_code>=500"},
    "everything": {},
}


def events(size=EVENT_BYTES):
    """Yields log events of `size` bytes each. One in a hundred is an error, and one in a thousand has the rare text."""
    chance = random.Random(1)
    for number in range(10_000):
        is_error = number % 100 == 0
        event = {
            "@timestamp": "2026-01-31T14:30:00.123Z",
            "agent": {"type": "filebeat", "version": "9.1.0"},
            "host": {"name": f"web-{chance.randrange(50)}"},
            "http": {"request": {"method": "GET"}, "response": {"status_code": 504 if is_error else 200}},
            "log": {"level": "error" if is_error else "info", "file": {"path": "/var/log/nginx/access.log"}},
            "service": {"name": "shop"},
            "message": "connection reset " if number % 1000 == 0 else "GET /api/orders ",
        }
        text = lambda: json.dumps(event, separators=(",", ":"))
        event["message"] += chance.randbytes(size).hex()[: size - len(text())]
        yield text()


class Logs:
    """A broker with a console, and a topic of events."""

    def __init__(self, trial):
        self.console = f"127.0.0.1:{free_port()}"
        self.broker = trial.broker({"http.listener": self.console}).start()
        self.count = scaled(20_000_000, 10_000)
        self.broker.create("logs", self.broker.nosync, PARTITIONS)
        self.broker.create("live", self.broker.sync)
        payloads = trial.directory / "events.jsonl"
        payloads.write_text("\n".join(events()))
        flags = ["-n", self.count, "--payload-file", payloads, "--acks", "1", "--batch", "256KB"]
        bench(self.broker, "produce", "-t", "logs", "--no-create", *flags, *QUIETLY)

    def consume(self):
        """Reads the topic with `sapwood bench`, and returns the seconds that it took."""
        return bench(self.broker, "consume", "-t", "logs", "--assign", "-n", self.count, *QUIETLY)["seconds"]

    def search(self, query):
        """Streams a search to its end. Returns its seconds, and the growth of the broker's memory without mapped files."""
        before = peak = self.broker.resident("RssAnon")
        began = time.monotonic()
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{self.console}/topics/logs/search?{urllib.parse.urlencode(query)}") as lines:
            for line in lines:
                peak = max(peak, self.broker.resident("RssAnon"))
        last = json.loads(line)
        if not last["done"] or last["scanned"] != self.count:
            sys.exit(f"the search has scanned {last['scanned']} of {self.count} records: {last['notes']}")
        return time.monotonic() - began, peak - before

    def search_four_times(self):
        """Runs as many searches at once as one user may."""
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            list(threads.map(self.search, SEARCHES.values()))


def rate(trial):
    """Returns the rate of each search beside that of a consumer, and its memory."""
    logs = trial.shared(Logs)
    megabytes = logs.count * EVENT_BYTES / 1e6
    figures = {}
    for name, query in SEARCHES.items():
        # The search comes first, and so has no warmer page cache than the consumer.
        seconds, grown = logs.search(query)
        figures[f"{name}: MB/s"] = megabytes / seconds
        figures[f"{name}: share of bench consume"] = logs.consume() / seconds
        figures[f"{name}: MB of memory"] = grown / 1e6
    return figures | {"bench consume: MB/s": megabytes / logs.consume()}


def producer(trial):
    """Returns the latency of a producer with `acks=all`: alone, beside a consumer of the whole topic, and beside searches."""
    logs = trial.shared(Logs)
    loads = {
        "alone": lambda: time.sleep(fixed(10, 0)),
        "beside bench consume": logs.consume,
        "beside a search": lambda: logs.search({}),
        "beside four searches": logs.search_four_times,
    }
    ship = ["bench", "produce", "-t", "live", "--no-create", "-r", RATE, "-s", EVENT_BYTES, "--acks", "all", "--linger", "0ms"]
    figures = {}
    for name, load in loads.items():
        result = trial.directory / f"{name}.json"
        with background(*command(logs.broker, *ship, "-d", "1h", "--json", result, *QUIETLY)) as shipper:
            time.sleep(fixed(1, 3))  # A brief load would end before the shipper has begun.
            load()
            shipper.send_signal(signal.SIGINT)  # It writes its results so far, and exits.
            shipper.wait(60)
        shipped = json.loads(result.read_text())
        figures[f"a producer {name}: records/s"] = shipped["recordsPerSecond"]
        figures[f"a producer {name}: p99 ms"] = shipped["aggregatedResponseLatency99pct"]
    return figures


PARTS = {"rate": rate, "producer": producer}
