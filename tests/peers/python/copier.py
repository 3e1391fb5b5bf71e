"""Copies one topic to another exactly once, even if brokers and copiers are killed.

    copier.py BOOTSTRAP fill FIRST END  writes the numbers from FIRST to END - 1 to the source; creates missing topics if FIRST is 0
    copier.py BOOTSTRAP copy NAME       copies until it is killed, or exits with an error and must be started again
    copier.py BOOTSTRAP count           prints how many records have been committed
    copier.py BOOTSTRAP check COUNT     checks that each record was copied once, in order
"""

import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from watermarks import end_offset

FROM, TO, PARTITIONS = "from", "to", 4
LIMIT = 60.0


def fill(bootstrap, first, end):
    admin = AdminClient({"bootstrap.servers": bootstrap})
    if first == 0 and FROM not in admin.list_topics(timeout=LIMIT).topics:
        for made in admin.create_topics([NewTopic(name, PARTITIONS, 3) for name in (FROM, TO)]).values():
            made.result(LIMIT)
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    for number in range(first, end):
        producer.produce(FROM, str(number), partition=number % PARTITIONS)
        producer.poll(0)
    assert producer.flush(LIMIT) == 0


def consumer(bootstrap, group):
    settings = {"isolation.level": "read_committed", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "session.timeout.ms": 6000, **settings})


def copy(bootstrap, name):
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "transaction.timeout.ms": 10000})
    producer.init_transactions(LIMIT)
    reader = consumer(bootstrap, "copiers")
    reader.subscribe([FROM])
    print("copies", flush=True)
    while True:
        messages = [message for message in reader.consume(50, 0.2) if not message.error()]
        if not messages:
            continue
        producer.begin_transaction()
        try:
            for message in messages:
                producer.produce(TO, message.value(), partition=message.partition())
            producer.send_offsets_to_transaction(reader.position(reader.assignment()), reader.consumer_group_metadata(), LIMIT)
            producer.commit_transaction(LIMIT)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            producer.abort_transaction(LIMIT)
            # Rewind to the committed offsets of the group.
            for place in reader.committed(reader.assignment(), LIMIT):
                reader.seek(TopicPartition(place.topic, place.partition, max(place.offset, 0)))


def committed(bootstrap):
    """Reads the committed records of each partition up to its end."""
    reader = consumer(bootstrap, "checker")
    places = [TopicPartition(TO, partition, 0) for partition in range(PARTITIONS)]
    found = {partition: [] for partition in range(PARTITIONS)}
    for place in places:
        reader.assign([place])
        end = end_offset(reader, place, LIMIT)
        deadline = time.monotonic() + LIMIT
        # The log may end with control records, which are not returned: only the position shows that they were read.
        while end > 0 and time.monotonic() < deadline:
            for message in reader.consume(500, 0.2):
                assert not message.error(), message.error()
                found[place.partition].append(int(message.value()))
            position = reader.position([place])[0].offset
            if position >= end:
                break
    reader.close()
    return found


def main(bootstrap, command, *arguments):
    if command == "fill":
        fill(bootstrap, *map(int, arguments))
    elif command == "copy":
        copy(bootstrap, arguments[0])
    elif command == "count":
        print(sum(map(len, committed(bootstrap).values())))
    else:
        wanted = int(arguments[0])
        for partition, numbers in committed(bootstrap).items():
            expected = list(range(partition, wanted, PARTITIONS))
            missing, twice = set(expected) - set(numbers), len(numbers) - len(set(numbers))
            assert numbers == expected, f"partition {partition}: {len(missing)} are missing, {twice} are duplicated"
        print("each once")


main(*sys.argv[1:])
