"""pykafka. `PEER_KAFKA_VERSION` is its `broker_version`, which selects the message format; the client's own default is 0.9.0."""

import os
from datetime import datetime, timedelta

from pykafka import KafkaClient
from pykafka.common import CompressionType, OffsetType

from common import expect
from exchange import BATCH_RECORDS, FETCH_BYTES, Entry, collect, run

VERSION = os.environ.get("PEER_KAFKA_VERSION", "0.9.0")
CONSUMER = {"auto_offset_reset": OffsetType.EARLIEST, "fetch_message_max_bytes": FETCH_BYTES, "consumer_timeout_ms": 200}


class Client:
    def __init__(self, bootstrap, topic):
        self.client = KafkaClient(bootstrap, broker_version=VERSION)
        self.group = topic.encode()
        self.topic = self.client.topics[self.group]
        self.partitions = len(self.topic.partitions)

    def write(self, codec, entries):
        producer = self.topic.get_producer(
            partitioner=lambda partitions, _: self.topic.partitions[entry.partition],
            compression=getattr(CompressionType, codec.upper()),
            required_acks=-1,
            min_queued_messages=BATCH_RECORDS,
            max_queued_messages=BATCH_RECORDS,
            linger_ms=100,
            delivery_reports=True,
        )
        for entry in entries:  # The partitioner reads this variable.
            producer.produce(entry.value, entry.key, timestamp_of(entry))
        for _ in entries:
            _, error = producer.get_delivery_report(timeout=60)
            expect(error is None, f"a record was rejected: {error!r}")
        producer.stop()

    def read(self, count):
        return drain(self.topic.get_simple_consumer(compacted_topic=self.group.endswith(b"sparse"), **CONSUMER), count)

    def commit(self, offsets):
        consumer = self.topic.get_simple_consumer(self.group, **CONSUMER)
        consumer.commit_offsets([(self.topic.partitions[partition], offset) for partition, offset in offsets.items()])
        consumer.stop()

    def resume(self, count):
        return drain(self.topic.get_simple_consumer(self.group, **CONSUMER), count)


def timestamp_of(entry):
    """The client rejects timestamps in format 0. It also truncates a floating-point product, which could lose a millisecond."""
    if VERSION.startswith(("0.8", "0.9")):
        return None
    return datetime(1970, 1, 1) + timedelta(milliseconds=entry.timestamp + 0.5)


def drain(consumer, count):
    try:
        return collect(count, lambda: [Entry(m.partition_id, m.offset, m.timestamp, m.partition_key, m.value) for m in consumer])
    finally:
        consumer.stop()


run(Client)
