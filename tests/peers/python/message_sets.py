"""kafka-python with the protocol of Kafka 0.8 to 0.10, beside the newest librdkafka: `message_sets.py BOOTSTRAP SCENARIO`."""

import sys

import confluent_kafka
from confluent_kafka.admin import AdminClient, NewTopic
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

from common import expect, until

BOOTSTRAP, SCENARIO = sys.argv[1:]
LIMIT = 60
# Produce 0, 0, 1, 2 and 2; Fetch 0, 0, 1, 2 and 3; OffsetCommit 0, 1, 2, 2 and 2.
RELEASES = [(0, 8, 1), (0, 8, 2), (0, 9), (0, 10, 0), (0, 10, 1)]
TIMESTAMP = 1_700_000_000_000


def create(topic):
    admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(LIMIT)


def some(name):
    """Returns keys and values that compress well, and a tombstone."""
    return [(f"{name} {number}".encode(), b"a line of a log " * 20) for number in range(4)] + [(name.encode(), None)]


def write_all(topic):
    """Writes with every client and codec. Returns the keys, values and timestamps."""
    written = []
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        producer = confluent_kafka.Producer({"bootstrap.servers": BOOTSTRAP, "compression.type": codec})
        for key, value in some(codec):
            producer.produce(topic, value, key, timestamp=TIMESTAMP + len(written), headers={"lost": b"yes"})
            written.append((key, value, TIMESTAMP + len(written)))
        expect(producer.flush(LIMIT) == 0, "records were not delivered")
    for release in RELEASES:
        # The client allows lz4 from 0.8.2 on.
        for codec in [None, "gzip", "snappy"] + ["lz4"] * (release >= (0, 8, 2)):
            producer = KafkaProducer(bootstrap_servers=BOOTSTRAP, api_version=release, compression_type=codec, linger_ms=60_000)
            sent = []
            for key, value in some(f"{release} {codec}"):
                sent.append((len(written), producer.send(topic, value, key, timestamp_ms=TIMESTAMP + len(written))))
                written.append((key, value, TIMESTAMP + len(written) if release >= (0, 10) else -1))
            producer.flush(LIMIT)
            expect(all(future.get(LIMIT).offset == offset for offset, future in sent), f"{release}: wrong offsets")
            producer.close()
    return written


def read_old(topic, release, written):
    """Reads from the middle of a compressed batch, and commits."""
    place, start, read = TopicPartition(topic, 0), 7, []
    settings = {"bootstrap_servers": BOOTSTRAP, "api_version": release, "group_id": str(release), "enable_auto_commit": False}
    consumer = KafkaConsumer(fetch_max_wait_ms=20, max_partition_fetch_bytes=4000, **settings)
    consumer.assign([place])
    consumer.seek(place, start)
    until("the records", lambda: read.extend(consumer.poll(100).get(place, [])) or len(read) >= len(written) - start)
    expect([one.offset for one in read] == list(range(start, len(written))), f"{release}: wrong offsets")
    expected = [(key, value, time if release >= (0, 10) else None) for key, value, time in written[start:]]
    expect([(one.key, one.value, one.timestamp) for one in read] == expected, f"{release}: wrong records")
    consumer.commit()
    consumer.close()
    consumer = KafkaConsumer(**settings)
    expect(consumer.committed(place) == len(written), f"{release}: wrong committed offset")
    consumer.close()


def exchange():
    create("mixed")
    written, read = write_all("mixed"), []
    consumer = confluent_kafka.Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "current", "check.crcs": True})
    consumer.assign([confluent_kafka.TopicPartition("mixed", 0, 0)])
    # Old clients expect that the coordinator is ready.
    consumer.committed([confluent_kafka.TopicPartition("mixed", 0)], LIMIT)
    until("the records", lambda: read.extend(consumer.consume(1000, 0.1)) or len(read) >= len(written))
    expect([(one.key(), one.value(), one.timestamp()[1]) for one in read] == written, "librdkafka: wrong records")
    consumer.close()
    for release in RELEASES:
        read_old("mixed", release, written)


def transactions():
    create("marked")
    producer = confluent_kafka.Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": "marker"})
    producer.init_transactions(LIMIT)
    for _ in range(2):
        producer.begin_transaction()
        producer.produce("marked", b"value")
        producer.commit_transaction(LIMIT)


{"exchange": exchange, "transactions": transactions}[SCENARIO]()
