"""The cost of transactions, the latency of a small one, and the cost of reading with read_committed.

One producer writes to 10 partitions. Only the synced rows wait for the disk, and Kafka never does for its transaction log.
Transactions of one record run back to back, and each is timed from begin to commit. Kafka's p99 there is mostly a pause of 20 ms
for the markers of the previous transaction (add.partitions.to.txn.retry.backoff.ms).
"""

from statistics import median

from ..loads import GB, bench, new_name, topic_flags
from ..machine import reset_machine
from ..options import fixed
from ..warm_up import warm_up

BROKERS = ["sapwood", "kafka"]
SIZE, PARTITIONS = 1000, 10


def write(broker, topic, settings, *arguments):
    """Produces for six seconds, after two that are not measured, to a topic with these settings."""
    length = fixed(["--warmup", "2s", "-d", "6s"], ["-n", 50])
    return bench(broker, "produce", "-t", topic, "-p", PARTITIONS, *length, *topic_flags(settings), *arguments)


def warm_broker(trial):
    """Starts a broker, and warms it up with large transactions and with many small ones."""
    broker = trial.broker().start()

    def load():
        topic = new_name()
        write(broker, topic, broker.nosync, "-s", SIZE, "--batch", "1MB", "--txn-ms", 100, "-r", 50_000)
        write(broker, topic, broker.nosync, "-s", 100, "--txn-ms", 0, "-c", fixed(50, 2))
        broker.delete(topic)

    warm_up(broker, load)
    reset_machine()
    return broker


def per_gigabyte(result, size):
    return result["broker"]["cpuSeconds"] / (result[size] / GB)


def produce(trial):
    """Produces at full speed, with transactions of 100 ms and without transactions."""
    broker = warm_broker(trial)
    found = {}
    for how, arguments in (("no transactions", []), ("100 ms each", ["--txn-ms", 100])):
        result = write(broker, how.replace(" ", "-"), broker.nosync, "-s", SIZE, "--batch", "1MB", *arguments)
        found[f"write, {how}: records/s"] = result["recordsPerSecond"]
        found[f"write, {how}: CPU-s/GB"] = per_gigabyte(result, "bytes")
    return found


def small(trial):
    """Runs single-record transactions, one after the other."""
    broker = warm_broker(trial)
    found = {}
    for how, settings in (("synced", broker.sync), ("unsynced", broker.nosync)):
        result = write(broker, how, settings, "-s", 100, "--txn-ms", 0)
        cpu = result["broker"]["cpuSeconds"] * 1e6 / result["transactionsCommitted"]
        found[f"one record each, {how}: p50 ms"] = result["aggregatedTransactionLatency50pct"]
        found[f"one record each, {how}: p99 ms"] = result["aggregatedTransactionLatency99pct"]
        found[f"one record each, {how}: CPU us"] = cpu
    return found


def read(trial):
    """Reads transactions of 100 ms with both isolation levels. The order alternates, so that neither has an advantage."""
    broker = warm_broker(trial)
    write(broker, "read", broker.nosync, "-s", SIZE, "--batch", "1MB", "--txn-ms", 100)
    readers = {"everything": [], "what is committed": ["--read-committed"]}
    there, back = list(readers), list(readers)[::-1]
    results = {how: [] for how in readers}
    consume = lambda how, idle: bench(broker, "consume", "-t", "read", "--assign", "--idle-timeout", idle, *readers[how])
    warm_up(broker, lambda: (consume(there[0], fixed("10s", "3s")), consume(there[1], fixed("1s", "3s"))))
    for how in fixed((there + back) * 2, there):
        results[how].append(consume(how, fixed("1s", "3s")))
    found = {}
    for how, of_it in results.items():
        found[f"read, {how}: MB/s"] = median(one["megabytesReadPerSecond"] for one in of_it)
        found[f"read, {how}: CPU-s/GB"] = median(per_gigabyte(one, "bytesRead") for one in of_it)
    return found


PARTS = {"produce": produce, "small": small, "read": read}
