"""kafka-python, from 1.4.7 to the newest: a client in pure Python that uses old API versions."""

import time

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import KafkaAdminClient, NewTopic
from kafka.structs import OffsetAndMetadata

from common import Record, check, expect, headers_of, main, share, told, until

ACCESS = told(
    security_protocol="PEER_PROTOCOL",
    ssl_cafile="PEER_CA",
    ssl_certfile="PEER_CERTIFICATE",
    ssl_keyfile="PEER_CERTIFICATE",
    sasl_mechanism="PEER_MECHANISM",
    sasl_plain_username="PEER_USER",
    sasl_plain_password="PEER_PASSWORD",
)
if ACCESS and "bootstrap_timeout_ms" in KafkaProducer.DEFAULT_CONFIG:
    # By default it retries a rejected login for half a minute.
    ACCESS["bootstrap_timeout_ms"] = 3000


def create(bootstrap, topic, partitions=3):
    admin = KafkaAdminClient(bootstrap_servers=bootstrap, **ACCESS)
    admin.create_topics([NewTopic(topic, partitions, 1)])
    admin.close()
    consumer = KafkaConsumer(bootstrap_servers=bootstrap, **ACCESS)

    def leads():
        found = consumer.partitions_for_topic(topic)
        return found and len(found) == partitions

    until("the new topic", leads)
    consumer.end_offsets([TopicPartition(topic, partition) for partition in range(partitions)])
    consumer.close()


def produce(bootstrap, topic, lines, **settings):
    producer = KafkaProducer(bootstrap_servers=bootstrap, **ACCESS, **{"linger_ms": 500, **settings})
    sent = [
        producer.send(topic, key=line.key.encode(), value=line.text.encode(), headers=headers_of(line)) for line in lines
    ]
    producer.flush(30)
    for future in sent:
        future.get(30)
    producer.close()


def record(found):
    return Record(found.partition, found.offset, found.key, found.value, list(found.headers))


def consumer(bootstrap, group, **settings):
    return KafkaConsumer(
        bootstrap_servers=bootstrap,
        group_id=group,
        auto_offset_reset="earliest",
        heartbeat_interval_ms=300,
        **ACCESS,
        **settings,
    )


def subscribe(client, topic):
    """Subscribes, and fetches the topic's metadata before the consumer joins its group.

    Otherwise the consumer joins again when the metadata arrives, and kafka-python 3.0 hangs if a poll times out during that join.
    """
    client.subscribe([topic])
    client.partitions_for_topic(topic)


def poll(client):
    return [record(found) for some in client.poll(timeout_ms=100).values() for found in some]


def read(client, count):
    records = []

    def enough():
        records.extend(poll(client))
        return len(records) >= count

    until(f"{count} records", enough)
    return records


def round_trip(bootstrap, topic, lines, **settings):
    create(bootstrap, topic)
    produce(bootstrap, topic, lines, **settings)
    client = consumer(bootstrap, topic)
    subscribe(client, topic)
    check(read(client, len(lines)), lines)
    client.close()


def codec(name):
    # A batch that is too small to compress well is sent uncompressed, so no batch may leave before flush().
    settings = {"compression_type": name, "linger_ms": 60_000, "batch_size": 1 << 19}
    return lambda bootstrap, lines, topic: round_trip(bootstrap, topic, lines, **settings)


def acks(level):
    return lambda bootstrap, lines, topic: round_trip(bootstrap, topic, lines, acks=level)


class GroupConsumer:
    def __init__(self, client, topic):
        self.client = client
        subscribe(client, topic)

    def poll_records(self):
        return poll(self.client)

    def partitions(self):
        return {assigned.partition for assigned in self.client.assignment()}

    def close(self):
        self.client.close()


def group(bootstrap, lines, topic):
    create(bootstrap, topic, 6)
    share(
        lambda _: GroupConsumer(consumer(bootstrap, topic), topic),
        lambda some: produce(bootstrap, topic, some),
        lines,
        6,
    )


def place(offset, metadata):
    """Newer versions also have a leader epoch in OffsetAndMetadata."""
    fields = {"offset": offset, "metadata": metadata, "leader_epoch": -1}
    return OffsetAndMetadata(*(fields[field] for field in OffsetAndMetadata._fields))


def commit_resume(bootstrap, lines, topic):
    create(bootstrap, topic, 1)
    produce(bootstrap, topic, lines)
    half = len(lines) // 2
    partition = TopicPartition(topic, 0)
    first = consumer(bootstrap, topic, enable_auto_commit=False)
    subscribe(first, topic)
    read(first, half)
    first.commit({partition: place(half, "half-way")})
    expect(first.committed(partition) == half, f"committed {first.committed(partition)}")
    first.close()
    second = consumer(bootstrap, topic)
    subscribe(second, topic)
    check(read(second, len(lines) - half), lines[half:])
    second.close()


def by_timestamp(bootstrap, lines, topic):
    create(bootstrap, topic, 1)
    base = int(time.time() * 1000) - 3_600_000
    producer = KafkaProducer(bootstrap_servers=bootstrap, **ACCESS)
    for line in lines:
        producer.send(topic, line.text.encode(), partition=0, timestamp_ms=base + line.seq * 1000)
    producer.flush(30)
    producer.close()
    partition = TopicPartition(topic, 0)
    client = KafkaConsumer(bootstrap_servers=bootstrap, **ACCESS)
    wanted = len(lines) // 3
    found = client.offsets_for_times({partition: base + wanted * 1000 - 500})[partition]
    expect(found.offset == wanted, f"the offset for record {wanted} is {found.offset}")
    late = client.offsets_for_times({partition: base + len(lines) * 2000})[partition]
    expect(late is None, f"the offset for a future timestamp is {late}")
    expect(client.beginning_offsets([partition])[partition] == 0, "wrong beginning offset")
    expect(client.end_offsets([partition])[partition] == len(lines), "wrong end offset")
    client.assign([partition])
    client.seek(partition, wanted)
    expect(read(client, 1)[0].offset == wanted, "wrong offset after a seek")
    client.close()


def auto_create(bootstrap, lines, topic):
    # By default, older versions do not retry when the new partition has no leader yet.
    produce(bootstrap, topic, lines, retries=20)
    client = consumer(bootstrap, topic)
    subscribe(client, topic)
    check(read(client, len(lines)), lines)
    client.close()


main(
    {
        "codec-none": codec(None),
        "codec-gzip": codec("gzip"),
        "codec-snappy": codec("snappy"),
        "codec-lz4": codec("lz4"),
        "codec-zstd": codec("zstd"),
        "acks-0": acks(0),
        "acks-1": acks(1),
        "acks-all": acks("all"),
        "group": group,
        "commit-resume": commit_resume,
        "by-timestamp": by_timestamp,
        "auto-create": auto_create,
    }
)
