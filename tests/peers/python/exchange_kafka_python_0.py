"""kafka-python 0.9: version 0 of every API, including the offset APIs that Kafka backed with ZooKeeper."""

from common import expect
from exchange import BATCH_RECORDS, FETCH_BYTES, Entry, allow_async_as_a_name, collect, run

allow_async_as_a_name("kafka")

from kafka import KafkaClient
from kafka.common import FetchRequest, OffsetCommitRequest, OffsetFetchRequest, OffsetRequest, ProduceRequest
from kafka.protocol import CODEC_GZIP, CODEC_NONE, CODEC_SNAPPY, create_message_set

CODECS = {"none": CODEC_NONE, "gzip": CODEC_GZIP, "snappy": CODEC_SNAPPY}
EARLIEST = -2


class Client:
    def __init__(self, bootstrap, topic):
        self.client, self.topic = KafkaClient(bootstrap), topic.encode()
        self.client.ensure_topic_exists(self.topic)
        self.partitions = len(self.client.get_partition_ids_for_topic(self.topic))

    def write(self, codec, entries):
        for partition in range(self.partitions):
            own = [entry for entry in entries if entry.partition == partition]
            for start in range(0, len(own), BATCH_RECORDS):
                messages = create_message_set([(entry.value, entry.key) for entry in own[start : start + BATCH_RECORDS]], CODECS[codec])
                [response] = self.client.send_produce_request([ProduceRequest(self.topic, partition, messages)], acks=-1, timeout=30_000)
                expect(response.offset == start, f"offset {start} was acknowledged as {response.offset}")

    def read(self, count):
        responses = self.client.send_offset_request([OffsetRequest(self.topic, n, EARLIEST, 1) for n in range(self.partitions)])
        return self.fetch({response.partition: response.offsets[0] for response in responses}, count)

    def commit(self, offsets):
        requests = [OffsetCommitRequest(self.topic, partition, offset, None) for partition, offset in offsets.items()]
        self.client.send_offset_commit_request(self.topic, requests)

    def resume(self, count):
        responses = self.client.send_offset_fetch_request(self.topic, [OffsetFetchRequest(self.topic, n) for n in range(self.partitions)])
        return self.fetch({response.partition: response.offset for response in responses}, count)

    def fetch(self, positions, count):
        def once():
            requests = [FetchRequest(self.topic, partition, offset, FETCH_BYTES) for partition, offset in positions.items()]
            for response in self.client.send_fetch_request(requests, min_bytes=1):
                for offset, message in response.messages:
                    # A compressed message set may begin before the requested offset.
                    if offset >= positions[response.partition]:
                        positions[response.partition] = offset + 1
                        yield Entry(response.partition, offset, None, message.key, message.value)

        return collect(count, once)


run(Client)
