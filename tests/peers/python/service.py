"""A typical service: it writes to a topic, and reads the topic in a group.

`service.py serve BOOTSTRAP TOPIC GROUP DIR` runs until DIR/stop exists. Its values are the name of DIR with a sequence number. It appends
each acknowledged value to DIR/acked, and each value that it reads to DIR/read. It commits before it gives up a partition, and exits with an
error if the client reports one. The programs in the other languages do the same.
"""

import itertools
import os
import pathlib
import sys
import time

from confluent_kafka import Consumer, Producer

LIMIT = 120.0
# The number of records that it writes between two pauses.
BURST = int(os.environ.get("SERVICE_BURST", 1))


def serve(bootstrap, topic, group, directory):
    faults = []
    # Without the sticky partitioner, every partition gets records.
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "sticky.partitioning.linger.ms": 0})
    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "heartbeat.interval.ms": 500}
    )
    consumer.subscribe([topic])
    with (directory / "acked").open("a", buffering=1) as acked, (directory / "read").open("a", buffering=1) as read:

        def delivered(error, message):
            if error is None:
                acked.write(f"{message.value().decode()}\n")
            else:
                faults.append(f"{message.value()}: {error}")

        for number in itertools.count():
            if (directory / "stop").exists():
                break
            producer.produce(topic, f"{directory.name}-{number}", on_delivery=delivered)
            producer.poll(0)
            if number % BURST:
                continue
            time.sleep(0.15)
            # A rebalance within consume() could commit too early or too late for the batch that it returns.
            while (message := consumer.poll(0)) is not None:
                if message.error() is None:
                    read.write(f"{message.value().decode()}\n")
                else:
                    faults.append(str(message.error()))
        if producer.flush(LIMIT):
            faults.append("records were still unsent at the end")
    consumer.close()
    if faults:
        sys.exit("\n".join(faults[:10]))


serve(*sys.argv[2:5], pathlib.Path(sys.argv[5]))
