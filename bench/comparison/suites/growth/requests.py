"""The requests of this suite. Each checks every error code of its response, so that no probe measures a refusal."""

import struct
import time

from ... import wire
from ...wire import data, text
from ..groups import compact, count, length

FETCH, OFFSET_COMMIT, LIST_GROUPS, INIT_PRODUCER_ID, CREATE_ACLS, DELETE_ACLS = 1, 8, 16, 22, 30, 31
CREATE_PARTITIONS, INCREMENTAL_ALTER_CONFIGS, SHARE_GROUP_HEARTBEAT, SHARE_FETCH = 37, 44, 76, 78
LITERAL, PREFIXED = b"\x03", b"\x04"
# The errors of a partition or a coordinator that is not ready yet.
NOT_READY = (3, 5, 6, 14, 15, 16, 19, 100)
TIMEOUT_SECONDS = 300
# The number of requests in flight, or of items in a request, while the state grows.
CHUNK = 100


class NotReady(Exception):
    """A refusal that ends the run, unless the caller uses `with_retries`."""


def check(error, what):
    if error in NOT_READY:
        raise NotReady(f"cannot {what}: error {error}")
    wire.check(error, what)


def with_retries(send):
    """Repeats `send` until the broker is ready for it, and returns its result."""
    end = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return send()
        except NotReady:
            if time.monotonic() > end:
                raise
            time.sleep(0.05)


def chunks(items):
    return (items[first : first + CHUNK] for first in range(0, len(items), CHUNK))


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


def ask_all(connection, key, version, bodies):
    """Sends requests without waiting for each response, so that they share their syncs. Returns the responses."""
    answers = []
    for chunk in chunks(bodies):
        connection.sendall(b"".join(wire.frame(key, version, body) for body in chunk))
        answers += [wire.receive(connection) for _ in chunk]
    return answers


def first_partition(answer):
    """Skips to the error code of a response about one partition, and returns it."""
    answer.int32(), answer.text(), answer.int32(), answer.int32()
    return answer.int16()


def produce(connection, topic, batches, acks=1):
    """Writes each batch to partition 0, in a request of its own (Produce v3)."""
    head = struct.pack(">hhi", -1, acks, 60_000)
    bodies = [head + array([text(topic) + array([struct.pack(">i", 0) + data(batch)])]) for batch in batches]
    for answer in ask_all(connection, wire.PRODUCE, 3, bodies):
        check(first_partition(answer), f"write to {topic}")


def fetch_committed(connection, topic):
    """Reads the first batch of partition 0 with `read_committed` (Fetch v4)."""
    body = struct.pack(">iiiib", -1, 0, 1, 1, 1) + array([text(topic) + array([struct.pack(">iqi", 0, 0, 1)])])
    answer = wire.ask(connection, FETCH, 4, body)
    answer.int32()
    check(first_partition(answer), f"read {topic}")
    answer.bytes(16), answer.list(lambda: answer.bytes(16))
    if not answer.data():
        raise NotReady(f"{topic} has no records")


def metadata(connection, topic):
    """Checks that each partition of the topic has a leader (Metadata v4). Returns the numbers of brokers and of partitions."""
    answer = wire.ask(connection, wire.METADATA, 4, array([text(topic)]) + b"\0")
    answer.int32()
    brokers = answer.list(lambda: (answer.int32(), answer.text(), answer.int32(), answer.text()))
    answer.text(), answer.int32(), answer.int32()
    check(answer.int16(), f"describe {topic}")
    answer.text(), answer.int8()
    errors = answer.list(lambda: (answer.int16(), answer.bytes(8), answer.list(answer.int32), answer.list(answer.int32))[0])
    for error in errors:
        check(error, f"describe a partition of {topic}")
    return len(brokers), len(errors)


def check_results(answer, read, what):
    """Checks a response that has a throttle time and a list of results. `read` reads one result, and returns its error code."""
    answer.int32()
    for error in answer.list(read):
        check(error, what)


def create_topics(connection, topics):
    """Creates topics with one partition and one replica (CreateTopics v2)."""
    each = [text(topic) + struct.pack(">ihii", 1, 1, 0, 0) for topic in topics]
    answer = wire.ask(connection, wire.CREATE_TOPICS, 2, array(each) + struct.pack(">ib", 60_000, 0))
    check_results(answer, lambda: (answer.text(), answer.int16(), answer.text())[1], "create a topic")


def delete_topics(connection, topics):
    """DeleteTopics v1."""
    answer = wire.ask(connection, wire.DELETE_TOPICS, 1, array(list(map(text, topics))) + struct.pack(">i", 60_000))
    check_results(answer, lambda: (answer.text(), answer.int16())[1], "delete a topic")


def create_partitions(connection, topic, total):
    """CreatePartitions v0."""
    body = array([text(topic) + struct.pack(">ii", total, -1)]) + struct.pack(">ib", 60_000, 0)
    answer = wire.ask(connection, CREATE_PARTITIONS, 0, body)
    check_results(answer, lambda: (answer.text(), answer.int16(), answer.text())[1], f"add partitions to {topic}")


def set_broker_key(connection, key, value):
    """Sets a key for all brokers (IncrementalAlterConfigs v0)."""
    body = array([b"\x04" + text("") + array([text(key) + b"\0" + text(str(value))])]) + b"\0"
    answer = wire.ask(connection, INCREMENTAL_ALTER_CONFIGS, 0, body)
    check_results(answer, lambda: (answer.int16(), answer.text(), answer.int8(), answer.text())[0], f"set {key}")


def acl(topic, user, pattern=LITERAL):
    """Encodes an entry that gives the user all permissions on the topic."""
    return b"\x02" + text(topic) + pattern + text(f"User:{user}") + text("*") + b"\x02\x03"


def create_acls(connection, entries):
    """CreateAcls v1."""
    answer = wire.ask(connection, CREATE_ACLS, 1, array(entries))
    check_results(answer, lambda: (answer.int16(), answer.text())[0], "create an ACL")


def delete_acl(connection, entry):
    """DeleteAcls v1."""
    answer = wire.ask(connection, DELETE_ACLS, 1, array([entry]))
    answer.int32(), answer.int32()
    check(answer.int16(), "delete an ACL")


def new_producer_ids(connection, number):
    """InitProducerId v0."""
    ids = []
    for answer in ask_all(connection, INIT_PRODUCER_ID, 0, [struct.pack(">hi", -1, 60_000)] * number):
        answer.int32()
        check(answer.int16(), "get a producer id")
        ids.append(answer.take(">q"))
    return ids


def commit(connection, groups, topic, offset):
    """Commits the same offset of partition 0 for groups without members."""
    commit_each(connection, dict.fromkeys(groups, offset), topic, 1)


def commit_each(connection, offsets_by_group, topic, partitions):
    """Commits each group's offset in a topic's first partitions (OffsetCommit v2). The groups must have no members."""
    no_member = struct.pack(">i", -1) + text("") + struct.pack(">q", -1)
    bodies = []
    for group, offset in offsets_by_group.items():
        offsets = [struct.pack(">iq", index, offset) + text("") for index in range(partitions)]
        bodies.append(text(group) + no_member + array([text(topic) + array(offsets)]))
    for answer in ask_all(connection, OFFSET_COMMIT, 2, bodies):
        check(first_partition(answer), "commit an offset")


def list_groups(connection):
    """ListGroups v0."""
    check(wire.ask(connection, LIST_GROUPS, 0, b"").int16(), "list the groups")


def check_flexible(answer, what):
    """Reads the header, the throttle time, the error code and the error message of a response in a flexible version."""
    answer.int8(), answer.int32()
    error, why = answer.int16(), answer.bytes(length(answer))
    check(error, f"{what} ({why.decode()})")


def share_heartbeat(connection, group, member, epoch, topic):
    """Returns the member's epoch, and the topic's id if the response assigns it (ShareGroupHeartbeat v1)."""
    topics = count(1) + compact(topic) if epoch == 0 else b"\0"
    body = b"\0" + compact(group) + compact(member) + struct.pack(">i", epoch) + b"\0" + topics + b"\0"
    answer = wire.ask(connection, SHARE_GROUP_HEARTBEAT, 1, body)
    check_flexible(answer, f"stay in {group}")
    answer.bytes(length(answer))
    epoch, _ = answer.int32(), answer.int32()
    is_assigned = answer.int8() >= 0 and length(answer) > 0
    return epoch, answer.bytes(16) if is_assigned else None


def share_fetch(connection, group, member, topic_id):
    """Opens a share session on partition 0, so that the broker loads the share-partition (ShareFetch v1)."""
    body = b"\0" + compact(group) + compact(member) + struct.pack(">6i", 0, 0, 1, 1 << 20, 1, 1)
    body += count(1) + topic_id + count(1) + struct.pack(">i", 0) + count(0) + b"\0\0" + count(0) + b"\0"
    answer = wire.ask(connection, SHARE_FETCH, 1, body)
    check_flexible(answer, f"fetch for {group}")
    answer.int32()
    if length(answer) > 0:
        answer.bytes(16), length(answer), answer.int32()
        check(answer.int16(), f"fetch a partition for {group}")
