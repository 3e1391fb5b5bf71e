"""Hand-written requests that no load generator sends. They use old protocol versions, which are the simplest."""

import socket
import struct
import sys
import time

PRODUCE, METADATA, API_VERSIONS, CREATE_TOPICS, DELETE_TOPICS = 0, 3, 18, 19, 20
FIND_COORDINATOR, JOIN_GROUP, HEARTBEAT, SYNC_GROUP = 10, 11, 12, 14


def text(value):
    value = value.encode()
    return struct.pack(">h", len(value)) + value


def data(value):
    return struct.pack(">i", len(value)) + value


def frame(key, version, body):
    head = struct.pack(">hhi", key, version, 7) + text("bench")
    return data(head + body)


def connect(port, timeout=60):
    connection = socket.create_connection(("127.0.0.1", port), timeout)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def receive(connection):
    """Reads one response, and strips its correlation id."""
    answer = b""
    while len(answer) < 4:
        chunk = connection.recv(4 - len(answer))
        if not chunk:
            raise ConnectionError("the broker closed the connection")
        answer += chunk
    size, answer = struct.unpack(">i", answer)[0], b""
    while len(answer) < size:
        chunk = connection.recv(size - len(answer))
        if not chunk:
            raise ConnectionError("the broker closed the connection")
        answer += chunk
    return Reader(answer[4:])


def ask(connection, key, version, body):
    connection.sendall(frame(key, version, body))
    return receive(connection)


class Reader:
    """Reads the fields of a response in order."""

    def __init__(self, rest):
        # A view, so that reading a field does not copy the rest.
        self.rest = memoryview(rest)

    def take(self, form):
        size = struct.calcsize(form)
        values, self.rest = struct.unpack(form, self.rest[:size]), self.rest[size:]
        return values[0]

    def int8(self):
        return self.take(">b")

    def int16(self):
        return self.take(">h")

    def int32(self):
        return self.take(">i")

    def bytes(self, size):
        value, self.rest = self.rest[: max(size, 0)], self.rest[max(size, 0) :]
        return value.tobytes()

    def text(self):
        return self.bytes(self.int16()).decode()

    def data(self):
        return self.bytes(self.int32())

    def list(self, read):
        return [read() for _ in range(self.int32())]


def serves(port):
    """Returns whether the broker responds to ApiVersions."""
    try:
        with connect(port, 5) as connection:
            ask(connection, API_VERSIONS, 0, b"")
        return True
    except OSError:
        return False


def leaders(port, timeout=5):
    """Returns the number of partitions with a leader and no error (Metadata v1), or None if the broker does not respond."""
    try:
        with connect(port, timeout) as connection:
            answer = ask(connection, METADATA, 1, struct.pack(">i", -1))
    except OSError:
        return None
    answer.list(lambda: (answer.int32(), answer.text(), answer.int32(), answer.text()))
    answer.int32()
    well = 0

    def partition():
        nonlocal well
        error, _, leader = answer.int16(), answer.int32(), answer.int32()
        answer.list(answer.int32), answer.list(answer.int32)
        well += error == 0 and leader >= 0

    answer.list(lambda: (answer.int16(), answer.text(), answer.int8(), answer.list(partition)))
    return well


def create_topic(port, topic, settings, partitions=1):
    """CreateTopics, version 2."""
    configs = b"".join(text(key) + text(value) for key, value in settings.items())
    body = struct.pack(">i", 1) + text(topic) + struct.pack(">ihi", partitions, 1, 0)
    body += struct.pack(">i", len(settings)) + configs + struct.pack(">ib", 60_000, 0)
    with connect(port) as connection:
        answer = ask(connection, CREATE_TOPICS, 2, body)
    answer.int32(), answer.int32(), answer.text()
    check(answer.int16(), f"create {topic}")


def delete_topic(port, topic):
    """DeleteTopics, version 1."""
    with connect(port) as connection:
        answer = ask(connection, DELETE_TOPICS, 1, struct.pack(">i", 1) + text(topic) + struct.pack(">i", 30_000))
    answer.int32(), answer.int32(), answer.text()
    check(answer.int16(), f"delete {topic}")


def await_coordinator(port, group):
    """Waits for the coordinator. The first FindCoordinator request makes the broker create the offsets topic."""
    while True:
        with connect(port) as connection:
            if ask(connection, FIND_COORDINATOR, 0, text(group)).int16() == 0:
                break
        time.sleep(0.05)
    # A coordinator that is still loading would reject the first join.
    with connect(port) as connection:
        body = text(group) + struct.pack(">i", -1) + text("nobody")
        while ask(connection, HEARTBEAT, 0, body).int16() in (14, 15, 16):
            time.sleep(0.05)


def produce_body(topic, partitions, batch):
    """Encodes a request that writes the same batch to each partition (Produce v3 to v8, acks=1)."""
    each = b"".join(struct.pack(">i", index) + data(batch) for index in partitions)
    return struct.pack(">hhii", -1, 1, 60_000, 1) + text(topic) + struct.pack(">i", len(partitions)) + each


def produce(connection, topic, partitions, batch):
    """Writes the same batch to each partition (Produce v3, acks=1). Retries partitions that Metadata lists but that are not open yet."""
    answer = ask(connection, PRODUCE, 3, produce_body(topic, partitions, batch))

    def partition():
        index, error = answer.int32(), answer.int16()
        answer.take(">q"), answer.take(">q")
        return index, error

    again = []
    for _, errors in answer.list(lambda: (answer.text(), answer.list(partition))):
        for index, error in errors:
            if error in (3, 5, 6):
                again.append(index)
            else:
                check(error, f"write to {topic}")
    if again:
        time.sleep(0.05)
        produce(connection, topic, again, batch)


def batch(value, now=1_700_000_000_000, producer=-1):
    """Encodes a batch with one record and no key. With a producer id, it is the first batch of that producer."""
    return batch_of(records([value]), 1, now, producer)


def records(values):
    """Encodes the records of a batch, without keys and headers, and all with the batch's timestamp."""
    encoded = []
    for offset, value in enumerate(values):
        record = b"\0" + _varint(0) + _varint(offset) + _varint(-1) + _varint(len(value)) + value + _varint(0)
        encoded.append(_varint(len(record)) + record)
    return b"".join(encoded)


def batch_of(encoded, count, now, producer=-1, codec=0):
    """Puts a batch's header before `count` encoded records, which the codec with this number has compressed."""
    epoch = sequence = -1 if producer < 0 else 0
    body = struct.pack(">hiqqqhii", codec, count - 1, now, now, producer, epoch, sequence, count) + encoded
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, _crc32c(body)) + body


def _varint(signed):
    number = signed << 1 if signed >= 0 else (-signed << 1) - 1
    out = bytearray()
    while number >= 0x80:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)


def _crc_of_byte(crc):
    for _ in range(8):
        crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc


_CRC_TABLE = [_crc_of_byte(byte) for byte in range(256)]


def _crc32c(bytes_):
    crc = 0xFFFFFFFF
    for byte in bytes_:
        crc = crc >> 8 ^ _CRC_TABLE[crc & 0xFF ^ byte]
    return crc ^ 0xFFFFFFFF


def check(error, what):
    if error != 0:
        sys.exit(f"cannot {what}: error {error}")
