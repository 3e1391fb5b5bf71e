"""confluent-kafka: the client of most Python services. It also covers the newest librdkafka."""

import functools
import time

import confluent_kafka
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
    ResourceType,
)

from common import PATIENCE_SECONDS, Record, check, expect, headers_of, main, share, told, until

LIMIT = 30.0
# A member learns of a rebalance from its heartbeat response.
PROMPT = {"heartbeat.interval.ms": 300}


def refuse(error):
    """librdkafka retries forever, and reports a failed login only to this callback."""
    if error.code() in (confluent_kafka.KafkaError._AUTHENTICATION, confluent_kafka.KafkaError._SSL):
        raise KafkaException(error)


def configuration(bootstrap, **settings):
    """The settings of every client."""
    access = {
        "security.protocol": "PEER_PROTOCOL",
        "ssl.ca.location": "PEER_CA",
        "ssl.certificate.location": "PEER_CERTIFICATE",
        "ssl.key.location": "PEER_CERTIFICATE",
        "sasl.mechanism": "PEER_MECHANISM",
        "sasl.username": "PEER_USER",
        "sasl.password": "PEER_PASSWORD",
    }
    return {"bootstrap.servers": bootstrap, "error_cb": refuse, **told(**access), **settings}


@functools.cache
def admin(bootstrap):
    """One shared client: pending results are lost if an admin client is destroyed before they arrive."""
    return AdminClient(configuration(bootstrap))


def create(bootstrap, topic, partitions=3, config=None):
    for future in admin(bootstrap).create_topics([NewTopic(topic, partitions, 1, config=config or {})]).values():
        future.result(LIMIT)


def send(producer, topic, lines):
    faults = []
    for line in lines:
        producer.produce(
            topic,
            key=line.key,
            value=line.text.encode(),
            headers=headers_of(line),
            on_delivery=lambda error, _: error and faults.append(error),
        )
        producer.poll(0)
    # librdkafka reports rejected records only once it has given up on them.
    until("the records to be sent", lambda: producer.flush(0.2) == 0)
    expect(not faults, f"records were rejected: {faults[:3]}")


def produce(bootstrap, topic, lines, **settings):
    send(Producer(configuration(bootstrap, **{"linger.ms": 5, **settings})), topic, lines)


def record(message):
    return Record(message.partition(), message.offset(), message.key(), message.value(), message.headers() or [])


def consumer(bootstrap, group, **settings):
    defaults = {"group.id": group, "auto.offset.reset": "earliest"}
    return Consumer(configuration(bootstrap, **{**defaults, **settings}))


def read(client, count):
    """Polls until `count` records have been read."""
    records = []

    def poll():
        for message in client.consume(200, 0.2):
            expect(message.error() is None, f"consume: {message.error()}")
            records.append(record(message))
        return len(records) >= count

    until(f"{count} records", poll)
    return records


def round_trip(bootstrap, topic, lines, **settings):
    create(bootstrap, topic)
    leads(bootstrap, topic, 3)
    produce(bootstrap, topic, lines, **settings)
    client = consumer(bootstrap, topic)
    client.subscribe([topic])
    check(read(client, len(lines)), lines)
    client.close()


def codec(name):
    return lambda bootstrap, lines, topic: round_trip(bootstrap, topic, lines, **{"compression.type": name})


def acks(level):
    return lambda bootstrap, lines, topic: round_trip(bootstrap, topic, lines, acks=level)


def leads(bootstrap, topic, partitions):
    """Waits for leaders. In Kafka too, a record sent with acks=0 is lost if its new partition has no leader yet."""
    client = consumer(bootstrap, topic)
    for partition in range(partitions):

        def answers(place=TopicPartition(topic, partition)):
            try:
                return client.get_watermark_offsets(place, LIMIT)
            except KafkaException:
                return None

        until("the partition to have a leader", answers)
    client.close()


def idempotent(bootstrap, lines, topic):
    round_trip(bootstrap, topic, lines, **{"enable.idempotence": True, "batch.num.messages": 7})


class GroupConsumer:
    def __init__(self, client, topic):
        self.client = client
        client.subscribe([topic])

    def poll_records(self):
        messages = self.client.consume(100, 0.1)
        for message in messages:
            expect(message.error() is None, f"consume: {message.error()}")
        return [record(message) for message in messages]

    def partitions(self):
        return {assigned.partition for assigned in self.client.assignment()}

    def close(self):
        self.client.close()


def group(**settings):
    def scenario(bootstrap, lines, topic):
        create(bootstrap, topic, 6)

        def member(number):
            own = {key: value.format(number) if isinstance(value, str) else value for key, value in settings.items()}
            return GroupConsumer(consumer(bootstrap, topic, **own), topic)

        share(member, lambda some: produce(bootstrap, topic, some), lines, 6)

    return scenario


def commit_resume(bootstrap, lines, topic):
    create(bootstrap, topic, 1)
    produce(bootstrap, topic, lines)
    half = len(lines) // 2
    first = consumer(bootstrap, topic, **{"enable.auto.commit": False})
    first.subscribe([topic])
    read(first, half)
    place = TopicPartition(topic, 0, half, "half-way: straße")
    first.commit(offsets=[place], asynchronous=False)
    (found,) = first.committed([TopicPartition(topic, 0)], LIMIT)
    expect((found.offset, found.metadata) == (half, place.metadata), f"committed {found.offset} {found.metadata!r}")
    first.close()
    second = consumer(bootstrap, topic)
    second.subscribe([topic])
    check(read(second, len(lines) - half), lines[half:])
    second.close()


def static_member(bootstrap, lines, topic):
    """A second consumer with the same instance id takes over the partitions without a rebalance, and fences the first one."""
    create(bootstrap, topic, 2)
    produce(bootstrap, topic, lines)
    settings = {"group.instance.id": "indexer-1", "enable.auto.commit": False, "session.timeout.ms": 45000}
    first = consumer(bootstrap, topic, **settings)
    first.subscribe([topic])
    read(first, 1)
    member = first.memberid()
    double = consumer(bootstrap, topic, **settings)
    double.subscribe([topic])
    check(read(double, len(lines)), lines)
    expect(double.memberid() != member, "the second consumer has the member id of the first")

    try:
        first.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
        raise AssertionError("the fenced consumer can still commit")
    except KafkaException as error:
        code = error.args[0].code()
        expect(code == confluent_kafka.KafkaError.FENCED_INSTANCE_ID, f"the fenced consumer's commit fails with {error}")
    double.close()
    first.close()


def by_timestamp(bootstrap, lines, topic):
    create(bootstrap, topic, 1)
    base = int(time.time() * 1000) - 3_600_000
    producer = Producer(configuration(bootstrap))
    for line in lines:
        producer.produce(topic, line.text.encode(), partition=0, timestamp=base + line.seq * 1000)
    expect(producer.flush(LIMIT) == 0, "records were not sent in time")
    client = consumer(bootstrap, topic)
    wanted = len(lines) // 3
    (found,) = client.offsets_for_times([TopicPartition(topic, 0, base + wanted * 1000 - 500)], LIMIT)
    expect(found.offset == wanted, f"the offset for record {wanted} is {found.offset}")
    (late,) = client.offsets_for_times([TopicPartition(topic, 0, base + len(lines) * 2000)], LIMIT)
    expect(late.offset == -1, f"the offset for a future timestamp is {late.offset}")
    expect(client.get_watermark_offsets(TopicPartition(topic, 0), LIMIT) == (0, len(lines)), "wrong watermarks")
    client.close()
    spec = {TopicPartition(topic, 0): OffsetSpec.max_timestamp()}
    (newest,) = (future.result(LIMIT) for future in admin(bootstrap).list_offsets(spec).values())
    expect(newest.offset == len(lines) - 1, f"the newest timestamp is at offset {newest.offset}")


def odd_records(bootstrap, lines, topic):
    """Null and empty keys and values, no headers, and a record just below the broker's size limit."""
    create(bootstrap, topic, 1)
    sent = [(None, None), (b"", b""), (b"key", None), (None, b"value"), (b"big", b"x" * 900_000)]
    producer = Producer(configuration(bootstrap, **{"message.max.bytes": 2_000_000}))
    for key, value in sent:
        producer.produce(topic, value, key, partition=0)
    expect(producer.flush(LIMIT) == 0, "records were not sent in time")
    client = consumer(bootstrap, topic)
    client.subscribe([topic])
    expect([(r.key, r.value) for r in read(client, len(sent))] == sent, "the records changed")
    client.close()
    refused = []
    producer.produce(topic, b"y" * 1_200_000, partition=0, on_delivery=lambda error, _: refused.append(error))
    producer.flush(LIMIT)
    expect(refused[0].code() == confluent_kafka.KafkaError.MSG_SIZE_TOO_LARGE, f"a record above the size limit: {refused}")


def auto_create(bootstrap, lines, topic):
    produce(bootstrap, topic, lines)
    client = consumer(bootstrap, topic)
    client.subscribe([topic])
    check(read(client, len(lines)), lines)
    client.close()


def administration(bootstrap, lines, topic):
    client = admin(bootstrap)
    create(bootstrap, topic, 2, {"retention.ms": "86400000"})
    try:
        create(bootstrap, topic, 2)
        raise AssertionError("the same topic was created twice")
    except KafkaException as error:
        expect(error.args[0].name() == "TOPIC_ALREADY_EXISTS", f"creating the topic again fails with {error}")
    resource = ConfigResource(ResourceType.TOPIC, topic)

    def config(key):
        (entries,) = (future.result(LIMIT) for future in client.describe_configs([resource]).values())
        return entries[key]

    expect(config("retention.ms").value == "86400000", "retention.ms was not kept")
    expect(config("segment.bytes").value == "1073741824", "segment.bytes has the wrong default")
    expect(config("retention.ms").source == 1 and config("segment.bytes").source == 5, "wrong config sources")
    entry = ConfigEntry("max.message.bytes", "500000", incremental_operation=AlterConfigOpType.SET)
    change = ConfigResource(ResourceType.TOPIC, topic, incremental_configs=[entry])
    for future in client.incremental_alter_configs([change]).values():
        future.result(LIMIT)
    until("the new setting", lambda: config("max.message.bytes").value == "500000")
    for future in client.create_partitions([NewPartitions(topic, 4)]).values():
        future.result(LIMIT)
    until("four partitions", lambda: len(client.list_topics(topic, LIMIT).topics[topic].partitions) == 4)
    produce(bootstrap, topic, lines, **{"batch.size": 100_000})
    reader = consumer(bootstrap, topic)
    reader.subscribe([topic])
    read(reader, len(lines))
    groups = client.describe_consumer_groups([topic])
    described = groups[topic].result(LIMIT)
    expect(described.state.name == "STABLE" and len(described.members) == 1, f"the group is {described.state}")
    assigned = described.members[0].assignment.topic_partitions
    expect(len(assigned) == 4, f"the member has {len(assigned)} partitions")
    reader.close()
    listed = client.list_consumer_groups().result(LIMIT)
    expect(topic in [found.group_id for found in listed.valid] and not listed.errors, "the group is not listed")
    for future in client.delete_consumer_groups([topic]).values():
        future.result(LIMIT)
    low = {TopicPartition(topic, 0, -1)}
    for future in client.delete_records(list(low)).values():
        future.result(LIMIT)
    reader = consumer(bootstrap, topic)
    start, end = reader.get_watermark_offsets(TopicPartition(topic, 0), LIMIT)
    expect(start == end, f"after DeleteRecords the partition still has offsets {start} to {end}")
    reader.close()
    for future in client.delete_topics([topic]).values():
        future.result(LIMIT)
    until("the topic to be deleted", lambda: topic not in client.list_topics(timeout=LIMIT).topics)
    expect(client.describe_cluster().result(LIMIT).cluster_id, "the cluster has no id")


def transactions(bootstrap, lines, topic):
    create(bootstrap, topic)
    producer = Producer(configuration(bootstrap, **{"transactional.id": topic, "transaction.timeout.ms": 20000}))
    producer.init_transactions(PATIENCE_SECONDS)
    half = len(lines) // 2
    producer.begin_transaction()
    send(producer, topic, lines[:half])
    producer.abort_transaction(LIMIT)
    producer.begin_transaction()
    send(producer, topic, lines[half:])
    producer.commit_transaction(LIMIT)
    client = consumer(bootstrap, topic, **{"isolation.level": "read_committed"})
    client.subscribe([topic])
    check(read(client, len(lines) - half), lines[half:])
    client.close()


main(
    {
        "codec-none": codec("none"),
        "codec-gzip": codec("gzip"),
        "codec-snappy": codec("snappy"),
        "codec-lz4": codec("lz4"),
        "codec-zstd": codec("zstd"),
        "acks-0": acks(0),
        "acks-1": acks(1),
        "idempotent": idempotent,
        "group-eager": group(**{"partition.assignment.strategy": "roundrobin", **PROMPT}),
        "group-cooperative": group(**{"partition.assignment.strategy": "cooperative-sticky", **PROMPT}),
        "group-static": group(**{"group.instance.id": "member-{}", **PROMPT}),
        "group-kip848": group(**{"group.protocol": "consumer"}),
        "static-member": static_member,
        "commit-resume": commit_resume,
        "by-timestamp": by_timestamp,
        "odd-records": odd_records,
        "auto-create": auto_create,
        "admin": administration,
        "transactions": transactions,
    }
)
