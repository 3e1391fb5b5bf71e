"""A steady stream of numbered records, whose numbers determine their places in a topic with three partitions.

`steady.py write BOOTSTRAP TOPIC FIRST RATE` writes the records from FIRST on until it gets SIGTERM, and slows down if the brokers do not
keep up. It keeps printing the number of acknowledged records, which includes FIRST, and prints its measurements at the end.
`steady.py check BOOTSTRAP TOPIC COUNT` reads the topic. Both exit with an error if a record is not in its place.
"""

import signal
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

LIMIT = 120.0
PARTITIONS = 3
# The number of records between two looks at the clock.
BURST = 200


def value_of(number):
    return b"%0100d" % number


def check_place(message):
    if message.error() is not None:
        sys.exit(str(message.error()))
    if message.value() != value_of(message.offset() * PARTITIONS + message.partition()):
        sys.exit(f"record {int(message.value())} is at offset {message.offset()} of partition {message.partition()}")


def write(bootstrap, topic, first, rate):
    stop, longest, started = threading.Event(), 0.0, time.monotonic()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())

    def delivered(error, message):
        nonlocal longest
        if error is not None:
            sys.exit(f"record {int(message.value())}: {error}")
        check_place(message)
        longest = max(longest, message.latency())

    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 20, "on_delivery": delivered})
    number = first
    while not stop.is_set():
        try:
            for _ in range(BURST):
                producer.produce(topic, value_of(number), partition=number % PARTITIONS)
                number += 1
        except BufferError:
            producer.poll(0.1)
        producer.poll(0)
        print(f"acknowledged {number - len(producer)}")
        time.sleep(max(0, started + (number - first) / rate - time.monotonic()))
    if producer.flush(LIMIT):
        sys.exit("records were still unsent at the end")
    print(f"acknowledged {number}")
    print(f"{(number - first) / (time.monotonic() - started):.0f} records per second; the slowest write took {longest:.1f} s")


def check(bootstrap, topic, count):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "check.crcs": True})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    ends, deadline = [0] * PARTITIONS, time.monotonic() + LIMIT
    while sum(ends) < count:
        if time.monotonic() > deadline:
            sys.exit(f"only {sum(ends)} of {count} records have arrived")
        for message in consumer.consume(10_000, 0.2):
            check_place(message)
            if message.offset() != ends[message.partition()]:
                sys.exit(f"partition {message.partition()} lacks offset {ends[message.partition()]}")
            ends[message.partition()] += 1
    stored = sum(consumer.get_watermark_offsets(TopicPartition(topic, partition), LIMIT)[1] for partition in range(PARTITIONS))
    if stored != count:
        sys.exit(f"the topic has {stored} records instead of {count}")


{"write": write, "check": check}[sys.argv[1]](*sys.argv[2:4], *map(int, sys.argv[4:]))
