"""Tiered storage and backups, with a store that is 100 ms away.

The store runs in this script. It transfers 250 MB/s in all, and 100 MB/s for one request. A topic with 20 partitions
and 2.2 GB, a hundred times its local tail, is uploaded once for all parts.

    upload   the rate of that upload, and the rate at which the script itself reads the store
    1, 20    a group of that many consumers reads the topic, and checks each record, while a producer writes 1,000 a second
    backups  the latency of a plain and of a transactional producer, without a URL and with a backup every two seconds

The consumers are those of `sapwood bench` with Logstash's settings, except for its socket buffers. The targets are 80 %
of the store's rate, twice the producer's quiet p99, and 100 MB beyond the cache. Memory excludes mapped segments.
The store and the consumers run only on idle processors, so that the producer waits for the broker, and not for them.

`startup` and `throughput` with --earlier show the cost to a broker without a URL.
"""

import concurrent.futures
import functools
import json
import signal
import sys
import time

from ..loads import GB, bench, command, new_name
from ..machine import await_idle_disk, reset_machine
from ..options import fixed, scaled
from ..programs import background, run
from ..store import Store, yield_processors

BROKERS = ["sapwood"]
ROUNDS = 1
MB = 1e6
PARTITIONS, SIZE = 20, 1000
CACHE_BYTES, TAIL_BYTES = 256 << 20, 1 << 20
STALL_SECONDS = 90
LOGSTASH = [
    "auto.commit.interval.ms=5000",
    "fetch.max.bytes=52428800",
    "fetch.max.wait.ms=500",
    "heartbeat.interval.ms=3000",
    "max.partition.fetch.bytes=1048576",
    "max.poll.records=500",
    "session.timeout.ms=10000",
]
STEADY = ["-r", 1000, "-s", SIZE, "--acks", "all", "--linger", "0ms"]
P99 = "aggregatedResponseLatency99pct"


class History:
    """A stopped broker whose topic `old` is in the store, except for a segment of each partition."""

    def __init__(self, trial):
        self.store = Store(trial.cleanup)
        self.count = scaled(2_200_000, 60_000)
        # A group that waited for its members would add quiet seconds to the producer's busy ones.
        settings = {"remote.cache.bytes": CACHE_BYTES, "log.retention.check.interval.ms": 1000, "group.initial.rebalance.delay.ms": 300}
        self.broker = broker = trial.broker(self.store.settings() | settings).start()
        # The upload begins after the last write, so that the producer does not limit its rate.
        broker.create("old", broker.nosync | {"remote.backup.enable": "false", "segment.bytes": str(TAIL_BYTES)}, PARTITIONS)
        reset_machine()
        bench(broker, "produce", "-t", "old", "-n", self.count, "-s", SIZE, "--key", "seq", "--batch", "16KiB", "--verify")
        tiered = ["remote.backup.enable=true", "remote.storage.enable=true", f"local.retention.bytes={TAIL_BYTES // 4}"]
        run(*command(broker, "topic", "config", "set", "old", *tiered))
        self.await_tail()
        broker.stop()
        self.puts = self.store.ended("PUT", "remote-segments/")
        self.size = sum(put.size for put in self.puts)
        self.rate = self.store.own_rate("remote-segments/", chunk_bytes=8 << 20, readers=16)

    def local_records(self):
        partitions = (self.broker.directory / "data").glob("old-*")
        return self.count - sum(min((int(log.stem) for log in one.glob("*.log")), default=0) for one in partitions)

    def await_tail(self):
        local, changed = self.count, time.monotonic()
        while local * SIZE > PARTITIONS * TAIL_BYTES:
            time.sleep(0.5)
            if (left := self.local_records()) < local:
                local, changed = left, time.monotonic()
            elif time.monotonic() > changed + STALL_SECONDS:
                sys.exit(f"{local} records stay on the broker's disk:\n{self.broker.said()}")


def duration(transfers):
    return max(one.ended for one in transfers) - min(one.began for one in transfers)


def upload(trial):
    history = trial.shared(History)
    return {
        "topic, in local tails": history.count / max(history.local_records(), 1),
        "upload: MB/s": history.size / MB / duration(history.puts),
        "upload: PUTs per GB": len(history.puts) / (history.size / GB),
        "the store's own rate: MB/s": history.rate / MB,
    }


def with_peak_memory(broker, work):
    """Returns the result of `work`, and the broker's greatest anonymous memory meanwhile."""
    with concurrent.futures.ThreadPoolExecutor(1, initializer=yield_processors) as pool:
        running, peak = pool.submit(work), broker.resident("RssAnon")
        while not running.done():
            peak = max(peak, broker.resident("RssAnon"))
            time.sleep(0.02)
        return running.result(), peak


def read_all(history, consumers):
    """Reads the topic with a new group. `sapwood bench` fails if a record is lost, repeated, out of order or corrupt."""
    settings = [word for setting in LOGSTASH for word in ("-X", setting)]
    words = ["-t", "old", "-c", consumers, "-n", history.count, "--verify", "--idle-timeout", "30s", *settings]
    result = bench(history.broker, "consume", *words)
    if result["verified"]["verified"] != history.count:
        sys.exit(f"the group has not read all {history.count} records: {result['verified']}")
    return result


def catch_up(consumers, trial):
    history = trial.shared(History)
    broker = history.broker.start()  # A new process has an empty cache.
    trial.cleanup.callback(broker.stop)
    live = ["produce", "-t", new_name(), *STEADY]
    await_idle_disk()
    quiet = bench(broker, *live, "--warmup", "1s", "-d", f"{scaled(8, 1)}s")
    memory, began, file = broker.resident("RssAnon"), time.monotonic(), trial.directory / "busy.json"
    with background(*command(broker, "bench", *live, "--warmup", "1s", "-d", "1h", "--json", file)) as producer:
        time.sleep(fixed(1, 3))  # A brief read would end before the producer has begun.
        cpu = broker.cpu()
        read, peak = with_peak_memory(broker, lambda: read_all(history, consumers))
        cpu = broker.cpu() - cpu
        producer.send_signal(signal.SIGINT)  # It writes its results so far, and exits.
        producer.wait(60)
    busy, gets = json.loads(file.read_text()), history.store.ended("GET", "remote-segments/", began)
    # The consumers' clock starts with their first records, and would omit the first requests to the store.
    seconds = max(read["seconds"], duration(gets))
    stored = history.size
    figures = {
        "MB/s": stored / MB / seconds,
        "% of the store's rate": 100 * stored / seconds / history.rate,
        "bytes loaded per byte stored": sum(get.size for get in gets) / stored,
        "GETs per GB": len(gets) / (stored / GB),
        "CPU-s/GB": cpu / (stored / GB),
        "producer's p99, quiet, ms": quiet[P99],
        "producer's p99, meanwhile, ms": busy[P99],
        "producer's p99, meanwhile by quiet": busy[P99] / quiet[P99],
        "memory, quiet, MB": memory / MB,
        "memory, peak, MB": peak / MB,
        "memory beyond quiet and the cache, MB": max(peak - memory - CACHE_BYTES, 0) / MB,
    }
    return {f"group of {consumers}: {name}": value for name, value in figures.items()}


def backups(trial):
    """Latencies count from the time at which a record was due, so a commit that waits shows in the records behind it."""
    store, figures = Store(trial.cleanup), {}
    cases = {"no URL": {}, "backups": store.settings() | {"remote.backup.interval.ms": 2000}}
    length = ["--warmup", fixed("2s", "0s"), "-d", f"{scaled(10, 1)}s"]
    for case, settings in cases.items():
        broker = trial.broker(settings, trial.directory / new_name()).start()
        await_idle_disk()
        for kind, flags in (("plain", []), ("transactional", ["--txn-ms", 10])):
            result = bench(broker, "produce", "-t", kind, "-p", PARTITIONS, *STEADY, *length, *flags)
            figures[f"{kind} producer, {case}: p99 ms"] = result[P99]
            figures[f"{kind} producer, {case}: max ms"] = result["aggregatedResponseLatencyMax"]
        broker.stop()
    return figures | {"backups written": len(store.ended("PUT", "backups/"))}


PARTS = {"upload": upload, "1": functools.partial(catch_up, 1), "20": functools.partial(catch_up, 20), "backups": backups}
