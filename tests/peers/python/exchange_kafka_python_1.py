"""kafka-python 1.3: message format 1 by default, or format 0 if `PEER_KAFKA_VERSION` names a release before 0.10."""

import os

from common import expect
from exchange import BATCH_BYTES, FETCH_BYTES, Entry, allow_async_as_a_name, collect, run

allow_async_as_a_name("kafka")

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.structs import OffsetAndMetadata

VERSION = os.environ.get("PEER_KAFKA_VERSION")


class Client:
    def __init__(self, bootstrap, topic):
        self.settings = {"bootstrap_servers": bootstrap, "api_version": VERSION and tuple(map(int, VERSION.split(".")))}
        self.topic = topic
        producer = KafkaProducer(**self.settings)
        self.partitions = len(producer.partitions_for(topic))
        producer.close()

    def write(self, codec, entries):
        settings = {"compression_type": None if codec == "none" else codec, "batch_size": BATCH_BYTES, "linger_ms": 100, "acks": "all"}
        producer = KafkaProducer(retries=20, max_in_flight_requests_per_connection=1, **self.settings, **settings)
        results = [producer.send(self.topic, entry.value, entry.key, entry.partition, entry.timestamp) for entry in entries]
        for entry, result in zip(entries, results):
            offset = result.get(60).offset
            expect(offset == entry.offset, f"{entry} was acknowledged at offset {offset}")
        producer.close()

    def read(self, count):
        consumer = self.consumer(None, "earliest")
        consumer.assign([TopicPartition(self.topic, partition) for partition in range(self.partitions)])
        return drain(consumer, count)

    def commit(self, offsets):
        consumer = self.consumer(self.topic, "earliest", self.topic)
        collect(1, lambda: poll(consumer))
        consumer.commit({TopicPartition(self.topic, partition): OffsetAndMetadata(offset, "") for partition, offset in offsets.items()})
        consumer.close()

    def resume(self, count):
        return drain(self.consumer(self.topic, "none", self.topic), count)

    def consumer(self, group, reset, *topics):
        settings = {"enable_auto_commit": False, "max_partition_fetch_bytes": FETCH_BYTES, "fetch_max_wait_ms": 50}
        return KafkaConsumer(*topics, group_id=group, auto_offset_reset=reset, **self.settings, **settings)


def poll(consumer):
    return [Entry(r.partition, r.offset, r.timestamp, r.key, r.value) for records in consumer.poll(200).values() for r in records]


def drain(consumer, count):
    try:
        return collect(count, lambda: poll(consumer))
    finally:
        consumer.close()


run(Client)
