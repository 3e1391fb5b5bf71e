"""`sapwood topic index` beside `sapwood topic consume`: processor time for each event, and memory through an outage.

The indexer writes to a sink that only answers, and the consumer to /dev/null. Both read events of 500 bytes in a group. The
targets are three times the consumer's processor time without gzip, and 100 MB.
"""

import http.server
import os
import pathlib
import re
import subprocess
import sys
import threading
import time
import zlib

from ..loads import bench, command, new_name
from ..options import fixed, scaled
from ..programs import background
from .search import events

BROKERS = ["sapwood"]
HAS_CASES = True
STORED = b'{"create":{"status":201}}'
REFUSED = b'{"create":{"status":429,"error":{"type":"cluster_block_exception","reason":"disk usage exceeded flood-stage watermark"}}}'


class Sink(http.server.BaseHTTPRequestHandler):
    """Answers each item of a bulk request with the server's `item`, and counts the stored ones."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.respond(b'{"version":{}}')

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        if self.headers["content-encoding"] == "gzip":
            body = zlib.decompress(body, wbits=31)
        count = body.count(b"\n") // 2
        item = self.server.item
        if item == STORED:
            self.server.counts.append(count)
        self.respond(b'{"items":[' + b",".join([item] * count) + b"]}")

    def respond(self, body):
        self.send_response(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def start_sink(trial):
    """Returns the server of a sink that runs until the trial ends."""
    sink = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Sink)
    threading.Thread(target=sink.serve_forever, daemon=True).start()
    trial.cleanup.callback(sink.shutdown)
    return sink


def index_command(broker, sink, topic, item, *flags):
    """Resets the sink, and returns the command line of an indexer in a new group."""
    sink.item = item
    sink.counts = []
    url = f"http://127.0.0.1:{sink.server_port}"
    return command(broker, "topic", "index", topic, "-g", new_name(), "--to", url, "--index", "logs", "-q", *flags)


class Pipeline:
    """A sink, and a broker with the same events in two topics."""

    def __init__(self, trial):
        self.count = scaled(2_000_000, 10_000)
        self.broker = trial.broker().start()
        self.partitions = {"few": 4, "many": fixed(1000, 20)}
        payloads = trial.directory / "events.jsonl"
        payloads.write_text("\n".join(events()))
        for topic, partitions in self.partitions.items():
            self.broker.create(topic, self.broker.nosync, partitions)
            flags = ["-n", self.count, "--payload-file", payloads, "--acks", "1", "--batch", "64KB"]
            bench(self.broker, "produce", "-t", topic, "--no-create", *flags)
        self.uncompressed = trial.directory / "engine.properties"
        self.uncompressed.write_text("compression=none")
        self.sink = start_sink(trial)

    def index(self, topic, item, *flags):
        return index_command(self.broker, self.sink, topic, item, *flags)

    def measure(self, line):
        """Runs a command, and returns its microseconds of processor time for each event, and its events per second."""
        began = time.monotonic()
        process = subprocess.Popen(line, stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            sys.exit(f"{' '.join(line)} has failed")
        return (usage.ru_utime + usage.ru_stime) * 1e6 / self.count, self.count / (time.monotonic() - began)

    def check_complete(self):
        if sum(self.sink.counts) != self.count:
            sys.exit(f"the sink has received {sum(self.sink.counts)} of {self.count} events")


def cost(trial):
    """Returns the processor time of the consumer, and of the indexer with and without gzip."""
    pipeline = trial.shared(Pipeline)
    figures = {}
    for topic, partitions in pipeline.partitions.items():
        floor, rate = pipeline.measure(command(pipeline.broker, "topic", "consume", topic, "-g", new_name(), "-e", "--read-committed"))
        figures[f"consume, {partitions:,} partitions: µs an event"] = floor
        figures[f"consume, {partitions:,} partitions: events/s"] = rate
        for label, flags in {"index": ["--to-config", pipeline.uncompressed], "index with gzip": []}.items():
            microseconds, rate = pipeline.measure(pipeline.index(topic, STORED, "-e", *flags))
            pipeline.check_complete()
            case = f"{label}, {partitions:,} partitions"
            figures[f"{case}: µs an event"] = microseconds
            figures[f"{case}: events/s"] = rate
            figures[f"{case}: times consume"] = microseconds / floor
    return figures


def outage(trial):
    """Returns the indexer's peak memory while the sink refuses everything for a minute, and until it has caught up."""
    pipeline = trial.shared(Pipeline)
    with background(*pipeline.index("many", REFUSED)) as indexer:
        time.sleep(fixed(60, 2))
        pipeline.sink.item = STORED
        while sum(pipeline.sink.counts) < pipeline.count and indexer.poll() is None:
            time.sleep(0.1)
        pipeline.check_complete()
        status = pathlib.Path(f"/proc/{indexer.pid}/status").read_text()
    peak = int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1024
    return {f"an outage, {pipeline.partitions['many']:,} partitions: peak MB": peak / 1e6}


PARTS = {"cost": cost, "outage": outage}
