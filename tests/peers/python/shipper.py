"""A client with a log pipeline's defaults: shipper.py ROLE BOOTSTRAP TOPIC STOP_FILE RATE LINE_BYTES

It runs until STOP_FILE exists, and prints "done NUMBER BEGAN_MS ENDED_MS" for each line that is
acknowledged (role "ship"), each poll with records ("read") and each commit ("transact").
Shipper.java does the same. A fatal error ends it with a code other than 0. The role
"ship-verbosely" also prints "error: TEXT" for each error that the library retries.
"""

import logging
import os
import re
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer

role, bootstrap, topic, stop_file = sys.argv[1:5]
rate, line_bytes = map(int, sys.argv[5:7])


def now_ms():
    return int(time.time() * 1000)


def report(number, began):
    sys.stdout.write(f"done {number} {began} {now_ms()}\n")


class RetryLog(logging.Handler):
    """Prints the errors of produce requests, which only librdkafka's debug log names."""

    def emit(self, record: logging.LogRecord) -> None:
        if found := re.search(r"encountered error: (.*) \(actions", record.getMessage()):
            sys.stdout.write(f"error: {found[1]}\n")


def ship():
    settings = {"bootstrap.servers": bootstrap, "acks": 1, "client.id": "librdkafka"}
    if role == "ship-verbosely":
        logger = logging.getLogger("librdkafka")
        logger.setLevel(logging.DEBUG)
        logger.addHandler(RetryLog())
        settings |= {"debug": "msg", "logger": logger}
    producer = Producer(settings)
    errors = []

    def on_delivery(number, began):
        return lambda error, _: errors.append(error) if error else report(number, began)

    started = time.monotonic()
    number = 0
    while not os.path.exists(stop_file):
        while number < (time.monotonic() - started) * rate:
            line = f"librdkafka {number}".ljust(line_bytes)
            producer.produce(topic, line, on_delivery=on_delivery(number, now_ms()))
            number += 1
        producer.poll(0.005)
    if producer.flush(120) or errors:
        sys.exit(f"lines have failed: {errors[:3]}")


def read():
    settings = {"bootstrap.servers": bootstrap, "group.id": "librdkafka"}
    consumer = Consumer({**settings, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    number = 0
    while not os.path.exists(stop_file):
        began = now_ms()
        if any(not message.error() for message in consumer.consume(500, 0.2)):
            report(number, began)
            number += 1
    consumer.close()


def end_transaction(end):
    """Returns whether it has ended as asked. Otherwise it has to be aborted."""
    while True:
        try:
            end()
            return True
        except KafkaException as exception:
            error = exception.args[0]
            if error.txn_requires_abort():
                return False
            if not error.retriable():
                raise


def transact():
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "librdkafka"})
    producer.init_transactions()
    number = 0
    while not os.path.exists(stop_file):
        began = now_ms()
        producer.begin_transaction()
        producer.produce(topic, "entry".ljust(line_bytes))
        if end_transaction(producer.commit_transaction):
            report(number, began)
            number += 1
        else:
            end_transaction(producer.abort_transaction)
        time.sleep(0.2)


{"ship": ship, "ship-verbosely": ship, "read": read, "transact": transact}[role]()
