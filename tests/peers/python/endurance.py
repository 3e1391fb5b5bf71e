"""Produces and consumes while a test injects faults, and then checks that no guarantee was broken.

`endurance.py ship BOOTSTRAP TOPIC DIR` sends numbered records with an idempotent producer and reads them in a group until DIR/stop
exists. It appends each acknowledged number to DIR/acked. In the end, every record must have been acknowledged.
`endurance.py commits BOOTSTRAP TOPIC DIR` checks that the group's offsets are at least those of DIR/committed.
`endurance.py verify BOOTSTRAP TOPIC DIR` reads the whole topic: no acknowledged record is missing, duplicated or out of order.
`endurance.py copies BOOTSTRAP TOPIC DIR` checks a producer without idempotence, and prints how many records are duplicated.
"""

import collections
import os
import pathlib
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from watermarks import end_offset

LIMIT = 120.0
PARTITIONS = 3
# The errors that a group gets while its coordinator moves.
MOVING = (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE, KafkaError.COORDINATOR_LOAD_IN_PROGRESS)
# Set if the test cuts the power: records that were read before they were acknowledged may then be truncated.
POWER_CUTS = "POWER_CUTS" in os.environ
# Never give up, and reconnect at once.
PATIENT = {
    "reconnect.backoff.ms": 10,
    "reconnect.backoff.max.ms": 50,
    "retry.backoff.ms": 10,
    "retry.backoff.max.ms": 50,
    "topic.metadata.refresh.interval.ms": 1000,
    # A machine that loses power does not close its connections: time out sooner than after the default minute.
    "socket.timeout.ms": 10000 if POWER_CUTS else 60000,
    "log_level": 2,
    # More settings from the test, one per line, such as those for authentication.
    **dict(line.split("=", 1) for line in os.environ.get("CLIENT_SETTINGS", "").splitlines()),
}


def ship(bootstrap, topic, directory):
    stop = directory / "stop"
    seen = {"read": 0, "dropped": 0, "commits": 0, "faults": []}
    with (directory / "acked").open("a", buffering=1) as acked:
        producer = Producer(
            {
                "bootstrap.servers": bootstrap,
                "enable.idempotence": True,
                "linger.ms": 1,
                "batch.num.messages": 20,
                "message.timeout.ms": 0,
                **PATIENT,
            }
        )

        def told(error, message):
            if error is None:
                acked.write(f"{message.key().decode()}\n")
            else:
                seen["faults"].append(f"record {message.key()}: {error}")

        reader = threading.Thread(target=read_on, args=(bootstrap, topic, directory, seen), daemon=True)
        reader.start()
        number = 0
        while not stop.exists():
            if len(producer) < 500:
                text = f"{number:08d}"
                producer.produce(topic, text + "x" * 200, text, partition=number % PARTITIONS, on_delivery=told)
                number += 1
            producer.poll(0.001)
        left = producer.flush(LIMIT)
        if left:
            seen["faults"].append(f"{left} records were still unsent at the end")
    reader.join(LIMIT)
    (directory / "sent").write_text(str(number))
    print(f"sent {number}, read {seen['read']}, dropped by the client {seen['dropped']}, commits {seen['commits']}", flush=True)
    for fault in seen["faults"][:10]:
        print(f"fault {fault}", flush=True)
    sys.exit(1 if seen["faults"] else 0)


def read_on(bootstrap, topic, directory, seen):
    """Consumes in a group. Records may be delivered again after a crash, but none may be skipped."""
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": topic,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 300,
            **PATIENT,
        }
    )
    consumer.subscribe([topic])
    stop, log = directory / "stop", (directory / "committed").open("a", buffering=1)
    following, committed, epochs = {}, {}, {}
    while not stop.exists():
        for message in consumer.consume(500, 0.05):
            if message.error() is not None:
                continue
            partition, offset = message.partition(), message.offset()
            # Records may be delivered again, but none may be skipped. The exception is a bug in librdkafka: when a power
            # cut has truncated the end of the log that it has fetched, it seeks to the new end of the old epoch, and drops
            # the records before it that were queued and not yet delivered. The next record is then the first of the new
            # epoch. `verify` finds all of them in the log.
            truncated = message.leader_epoch() > epochs.get(partition, 0) and POWER_CUTS
            epochs[partition] = message.leader_epoch()
            if offset > following.get(partition, 0) and truncated:
                seen["dropped"] += offset - following.get(partition, 0)
            elif offset > following.get(partition, 0):
                seen["faults"].append(f"partition {partition}: offset {offset} follows {following.get(partition, 0) - 1}")
            following[partition] = max(offset + 1, following.get(partition, 0))
            seen["read"] += 1
        # Offsets that are read again after a rebalance are not committed again: commits only increase.
        new = [(partition, offset) for partition, offset in following.items() if offset > committed.get(partition, 0)]
        places = [TopicPartition(topic, partition, offset) for partition, offset in new]
        try:
            for done in consumer.commit(offsets=places, asynchronous=False) if places else []:
                if done.error is None:
                    committed[done.partition] = done.offset
                    log.write(f"{done.partition} {done.offset}\n")
                    seen["commits"] += 1
        except KafkaException:
            continue  # the broker is down, or the group is rebalancing: the next commit covers this one
    consumer.close()


def follow(bootstrap, topic, directory):
    """Reads partition 0 until DIR/stop exists, and appends each value to DIR/read."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "follow", "auto.offset.reset": "earliest", **PATIENT})
    consumer.assign([TopicPartition(topic, 0, 0)])
    with (directory / "read").open("a", buffering=1) as read:
        while not (directory / "stop").exists():
            for message in consumer.consume(500, 0.05):
                if message.error() is None:
                    read.write(f"{message.value().decode()}\n")
    consumer.close()


def commits(bootstrap, topic, directory):
    promised, log = {}, directory / "committed"
    for row in log.read_text().splitlines() if log.exists() else []:
        partition, offset = map(int, row.split())
        promised[partition] = offset
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, **PATIENT})
    for place in committed(consumer, [TopicPartition(topic, partition) for partition in promised]):
        if place.offset < promised[place.partition]:
            sys.exit(f"partition {place.partition}: {promised[place.partition]} was committed, but the offset is now {place.offset}")


def committed(consumer, places):
    """Returns the committed offsets. When the coordinator has moved, librdkafka finds the new one but leaves the retry to the caller."""
    limit = time.monotonic() + LIMIT
    while True:
        try:
            return consumer.committed(places, LIMIT)
        except KafkaException as moved:
            if moved.args[0].code() not in MOVING or time.monotonic() > limit:
                raise
        time.sleep(0.05)


def messages(bootstrap, topic):
    """Yields all records of the topic, partition by partition."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "verify", "auto.offset.reset": "earliest", **PATIENT})
    for partition in range(PARTITIONS):
        place = TopicPartition(topic, partition, 0)
        end = end_offset(consumer, place, LIMIT)
        consumer.assign([place])
        offset, limit = 0, time.monotonic() + LIMIT
        while offset < end:
            if time.monotonic() > limit:
                sys.exit(f"partition {partition} could only be read up to offset {offset} of {end}")
            for message in consumer.consume(1000, 0.2):
                if message.error() is None:
                    offset = message.offset() + 1
                    yield message


def acknowledged(directory):
    return {int(row) for row in (directory / "acked").read_text().split()}


def copies(bootstrap, topic, directory):
    found = collections.Counter(int(message.key()) for message in messages(bootstrap, topic))
    missing = acknowledged(directory) - found.keys()
    if missing:
        sys.exit(f"{len(missing)} acknowledged records are missing, the first is {min(missing)}")
    print(f"records {len(found)} again {found.total() - len(found)} most {max(found.values())}")


def verify(bootstrap, topic, directory):
    acked, found, faults = acknowledged(directory), set(), []
    following, before = {}, {}
    for message in messages(bootstrap, topic):
        partition, offset, number = message.partition(), message.offset(), int(message.key())
        if offset != following.get(partition, 0):
            faults.append(f"partition {partition}: offset {offset}, expected {following.get(partition, 0)}")
        if number <= before.get(partition, -1):
            faults.append(f"partition {partition}: record {number} follows {before[partition]}")
        found.add(number)
        following[partition], before[partition] = offset + 1, number
    missing = acked - found
    if missing:
        faults.append(f"{len(missing)} of {len(acked)} acknowledged records are missing, the first is {min(missing)}")
    if (directory / "sent").exists() and len(found) != int((directory / "sent").read_text()):
        faults.append(f"the topic has {len(found)} records, not as many as were sent")
    print(f"acknowledged {len(acked)}, found {len(found)}", flush=True)
    for fault in faults[:10]:
        print(f"fault {fault}", flush=True)
    sys.exit(1 if faults else 0)


def create(bootstrap, topic, directory):
    admin = AdminClient({"bootstrap.servers": bootstrap, **PATIENT})
    for future in admin.create_topics([NewTopic(topic, PARTITIONS, -1)]).values():
        future.result(LIMIT)


def many(bootstrap, topic, directory):
    """Creates twenty topics with a hundred partitions each, and writes one record to every partition."""
    admin = AdminClient({"bootstrap.servers": bootstrap, **PATIENT})
    names = [f"{topic}-{number}" for number in range(20)]
    for future in admin.create_topics([NewTopic(name, 100, 1) for name in names], operation_timeout=LIMIT).values():
        future.result(LIMIT)
    producer = Producer({"bootstrap.servers": bootstrap, "linger.ms": 5})
    for name in names:
        for partition in range(100):
            producer.produce(name, f"{name} {partition}", partition=partition)
    if producer.flush(LIMIT):
        sys.exit("records were not sent in time")


def many_there(bootstrap, topic, directory):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition(f"{topic}-{number}", partition, 0) for number in range(20) for partition in range(100)])
    found, limit = set(), time.monotonic() + LIMIT
    while len(found) < 2000 and time.monotonic() < limit:
        found |= {message.value() for message in consumer.consume(1000, 0.2) if message.error() is None}
    wanted = {f"{topic}-{number} {partition}".encode() for number in range(20) for partition in range(100)}
    if found != wanted:
        sys.exit(f"{len(found)} of 2000 records were found")


def full_disk(bootstrap, topic, directory):
    """Fills up the log dir's file system. Only writes fail, with a retriable error, and they resume once there is space again."""
    create(bootstrap, topic, directory)
    admin = AdminClient({"bootstrap.servers": bootstrap, **PATIENT})
    for future in admin.create_topics([NewTopic(topic + "-old", 1, 1)]).values():
        future.result(LIMIT)
    refused, sent = [], []
    producer = Producer({"bootstrap.servers": bootstrap, "message.timeout.ms": 5000, "acks": "all", **PATIENT})

    def told(error, message):
        (sent if error is None else refused).append(error)

    while not refused:
        try:
            producer.produce(topic, b"z" * 10_000, partition=0, on_delivery=told)
        except BufferError:
            pass
        producer.poll(0.001)
        if len(sent) > 100_000:
            sys.exit("a gigabyte was written, but the disk did not fill up")
    producer.flush(LIMIT)
    # The client retried until its own timeout, so the broker's error was retriable.
    names = {error.name() for error in refused}
    if names != {"_MSG_TIMED_OUT"}:
        sys.exit(f"expected only timeouts, got {names}")
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    read, limit = 0, time.monotonic() + LIMIT
    while read < len(sent) and time.monotonic() < limit:
        read += sum(message.error() is None for message in consumer.consume(500, 0.2))
    if read < len(sent):
        sys.exit(f"{read} of {len(sent)} records could be read from a full disk")
    consumer.commit(offsets=[TopicPartition(topic, 0, read)], asynchronous=False)
    consumer.close()
    if topic not in admin.list_topics(timeout=LIMIT).topics:
        sys.exit("the topic is not listed")
    for future in admin.delete_topics([topic + "-old"]).values():
        future.result(LIMIT)
    (directory / "full" / "ballast").unlink()
    producer = Producer({"bootstrap.servers": bootstrap, "message.timeout.ms": 60000, "acks": "all", **PATIENT})
    refused.clear()
    for _ in range(10):
        producer.produce(topic, b"z" * 10_000, partition=0, on_delivery=told)
    if producer.flush(LIMIT) or refused:
        sys.exit(f"writes still fail after space was freed: {refused}")


def refused(bootstrap, topic, directory):
    """Writes until the disk fails, and checks that nothing is acknowledged afterwards. Appends each acknowledged number to DIR/acked."""
    create(bootstrap, topic, directory)
    with (directory / "acked").open("a", buffering=1) as acked:
        failures = []
        producer = Producer({"bootstrap.servers": bootstrap, "message.timeout.ms": 3000, "acks": "all", **PATIENT})

        def told(error, message):
            if error is None:
                if failures:
                    sys.exit(f"record {message.key()} was acknowledged after the disk had failed")
                acked.write(f"{message.key().decode()}\n")
            else:
                failures.append(error)

        number, limit = 0, time.monotonic() + LIMIT
        while len(failures) < 20 and time.monotonic() < limit:
            if len(producer) < 10:
                text = f"{number:08d}"
                producer.produce(topic, text, text, partition=number % PARTITIONS, on_delivery=told)
                number += 1
            producer.poll(0.01)
        producer.purge()
        if not failures:
            sys.exit("every record was acknowledged although the disk failed")


if __name__ == "__main__":
    what, bootstrap, topic, directory = sys.argv[1:]
    globals()[what](bootstrap, topic, pathlib.Path(directory))
