"""Members of a share group: share_worker.py BOOTSTRAP QUEUE MEMBERS WORK_MS RECORDS_MAX

QUEUE names both the group and the topic. A record's value begins with a plan, which has a letter for each delivery; the last one repeats.
`a` accepts the record, `l` releases it, and `x` rejects it. With `h`, the member holds it and stops working.

Before it acknowledges a record, a member prints `got`, the time of the delivery, the offset, the delivery count and the letter. It prints
`error commit` if an acknowledgement fails, and `error poll` for any other failure.
"""

import os
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

from common import told

LOGIN = {
    "security.protocol": "PEER_PROTOCOL",
    "sasl.mechanism": "PEER_MECHANISM",
    "sasl.username": "PEER_USER",
    "sasl.password": "PEER_PASSWORD",
}
TYPES = {"a": AcknowledgeType.ACCEPT, "l": AcknowledgeType.RELEASE, "x": AcknowledgeType.REJECT}


def say(line):
    os.write(1, f"{line}\n".encode())


def process(consumer, work_ms):
    messages = consumer.poll(1)
    now = time.time_ns() // 1_000_000
    for message in messages:
        if message.error():
            say(f"error poll {message.error()}")
            continue
        plan, count = message.value().decode().split(" ")[0], message.delivery_count()
        letter = plan[min(count, len(plan)) - 1]
        time.sleep(work_ms / 1000)
        say(f"got {now} {message.offset()} {count} {letter}")
        if letter == "h":
            threading.Event().wait()
        consumer.acknowledge(message, TYPES[letter])
    for error in filter(None, consumer.commit_sync().values()):
        say(f"error commit {error}")


def member(bootstrap, queue, work_ms, records_max):
    settings = {"bootstrap.servers": bootstrap, "group.id": queue, "share.acknowledgement.mode": "explicit"}
    consumer = ShareConsumer({**settings, **told(**LOGIN), "max.poll.records": records_max})
    consumer.subscribe([queue])
    while True:
        try:
            process(consumer, work_ms)
        except KafkaException as error:
            say(f"error poll {error}")


for _ in range(int(sys.argv[3])):
    threading.Thread(target=member, args=(*sys.argv[1:3], *map(int, sys.argv[4:]))).start()
