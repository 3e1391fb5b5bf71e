"""Short-lived clients with librdkafka's defaults. Any error ends the program.

usage: short_lived.py BOOTSTRAP PREFIX JOBS GROUPS TRANSACTIONS READERS

A job writes to each partition of `jobs`, a group commits an offset in each, a transaction writes
to `transactions` with a new id, and a reader reads the one record of `huge`.
"""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

PARTITIONS = 100
TIMEOUT_SECONDS = 120
# The broker evicts a producer id only after five real seconds. Without a pause, the number of ids
# that it must keep would depend on the speed of the machine.
JOB_INTERVAL_SECONDS = 0.04
BOOTSTRAP, PREFIX = sys.argv[1:3]


def fail(error, _record=None):
    if error is not None:
        print(f"error: {error}", flush=True)
        os._exit(1)


def settings(more):
    return {"bootstrap.servers": BOOTSTRAP, "error_cb": fail, **more}


def job(_name):
    producer = Producer(settings({"enable.idempotence": True}))
    # Without a request of its own, the producer waits half a second for its id.
    producer.list_topics("jobs", TIMEOUT_SECONDS)
    for partition in range(PARTITIONS):
        producer.produce("jobs", b"done", partition=partition, on_delivery=fail)
    assert producer.flush(TIMEOUT_SECONDS) == 0


def group(name):
    consumer = Consumer(settings({"group.id": name}))
    consumer.subscribe(["jobs"])
    while not consumer.assignment():
        consumer.poll(0.05)
    offsets = [TopicPartition("jobs", partition, 1) for partition in range(PARTITIONS)]
    for committed in consumer.commit(offsets=offsets, asynchronous=False):
        fail(committed.error)
    consumer.close()


def transaction(name):
    producer = Producer(settings({"transactional.id": name}))
    producer.init_transactions(TIMEOUT_SECONDS)
    producer.list_topics("transactions", TIMEOUT_SECONDS)
    producer.begin_transaction()
    producer.produce("transactions", b"done", on_delivery=fail)
    producer.commit_transaction(TIMEOUT_SECONDS)


def reader(name):
    consumer = Consumer(settings({"group.id": name}))
    consumer.assign([TopicPartition("huge", 0, OFFSET_BEGINNING)])
    record = consumer.poll(TIMEOUT_SECONDS)
    fail(record.error())
    consumer.close()


with ThreadPoolExecutor(16) as pool:
    results = []
    for task, count in zip([job, group, transaction, reader], sys.argv[3:]):
        for number in range(int(count)):
            results.append(pool.submit(task, f"{PREFIX}-{task.__name__}-{number}"))
            if task is job:
                time.sleep(JOB_INTERVAL_SECONDS)
    for result in results:
        result.result()
