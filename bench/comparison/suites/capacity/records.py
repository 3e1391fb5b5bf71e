"""A producer and a reader for many topics with one partition each. Their own cost does not grow with the number of topics."""

import collections
import functools
import itertools
import multiprocessing
import struct
import sys
import threading
import time
from typing import NamedTuple

from ... import leaders, wire
from ...leaders import TIMEOUT_SECONDS, array

FETCH = 1
VALUE_BYTES = 100
LINGER_SECONDS, BACKOFF_SECONDS = 0.005, 0.02
# Each connection has one request in flight, so a broker has as many as with Kafka's producer.
CONNECTIONS_PER_BROKER = 5
REQUEST_RECORDS_MAX = 2000


class Record(NamedTuple):
    """`sequence` is the number of earlier records for the topic, and is the value. `done` is the time of the acknowledgement."""

    topic: str
    sequence: int
    due: float
    done: float = 0
    offset: int = -1


@functools.cache
def batch(sequence):
    return wire.data(wire.batch(b"%0*d" % (VALUE_BYTES, sequence)))


class Producer:
    """Sends records to the topics in turn, and repeats each until it is acknowledged. It has its own process, and so its own GIL."""

    def __init__(self, cleanup, nodes, topics, rate, acks=-1, linger_seconds=LINGER_SECONDS):
        self.nodes = nodes
        self.acks = acks
        self.linger_seconds = linger_seconds
        self.leaders = {one.topic: one.leader for one in leaders.partitions(nodes[0], topics)}
        self.queues = {id: collections.deque() for id in range(1, len(nodes) + 1)}
        self.changed = threading.Condition()
        self.failed = collections.deque()
        self.acked = []
        context = multiprocessing.get_context("fork")
        self.stopping = context.Event()
        self.results, sender = context.Pipe(duplex=False)
        process = context.Process(target=lambda: sender.send(self.run(topics, rate)))
        process.start()
        sender.close()
        cleanup.callback(process.join)
        cleanup.callback(process.kill)

    def finish(self):
        """Stops after all records are acknowledged, and returns them."""
        self.stopping.set()
        if not self.results.poll(TIMEOUT_SECONDS):
            sys.exit(f"{self.nodes[0].name} does not acknowledge all records")
        return self.results.recv()

    def run(self, topics, rate):
        senders = [functools.partial(self.send_to, id) for id in self.queues] * CONNECTIONS_PER_BROKER
        for work in [self.retry, *senders]:
            threading.Thread(target=work, daemon=True).start()
        began, count = time.monotonic(), 0
        while not self.stopping.wait(self.linger_seconds):
            numbers = range(count, int((time.monotonic() - began) * rate))
            self.enqueue(Record(topics[number % len(topics)], number // len(topics), began + number / rate) for number in numbers)
            count += len(numbers)
        while len(self.acked) < count:
            time.sleep(BACKOFF_SECONDS)
        return self.acked

    def enqueue(self, records):
        with self.changed:
            for record in records:
                self.queues.get(self.leaders[record.topic], self.failed).append(record)
            self.changed.notify_all()

    def take(self, id):
        """Waits for the records of the next request, by topic. A request may name a topic only once."""
        queue, records = self.queues[id], {}
        with self.changed:
            self.changed.wait_for(lambda: queue)
            while queue and queue[0].topic not in records and len(records) < REQUEST_RECORDS_MAX:
                record = queue.popleft()
                records[record.topic] = record
        return records

    def send_to(self, id):
        connection = None
        while True:
            records = self.take(id)
            try:
                connection = connection or wire.connect(self.nodes[id - 1].port, TIMEOUT_SECONDS)
                self.produce(connection, records)
            except OSError:
                connection = None
            self.failed.extend(records.values())

    def produce(self, connection, records):
        """Sends the records (Produce v3), and removes those that are acknowledged."""
        each = [wire.text(topic) + struct.pack(">ii", 1, 0) + batch(record.sequence) for topic, record in records.items()]
        answer = wire.ask(connection, wire.PRODUCE, 3, struct.pack(">hhi", -1, self.acks, 30_000) + array(each))
        done = time.monotonic()
        for _ in range(answer.int32()):
            topic = answer.text()
            _, _, error, offset, _ = struct.unpack(">iihqq", answer.bytes(26))
            if error == 0:
                self.acked.append(records.pop(topic)._replace(done=done, offset=offset))

    def retry(self):
        """Looks up the leaders of the records that have failed, on each broker in turn, and queues the records again."""
        for node in itertools.cycle(self.nodes):
            time.sleep(BACKOFF_SECONDS)
            records = [self.failed.popleft() for _ in range(len(self.failed))]
            if not records:
                continue
            try:
                with wire.connect(node.port, 1) as connection:
                    for chunk in leaders.chunks(list({record.topic for record in records})):
                        self.leaders |= {one.topic: one.leader for one in leaders.describe(connection, chunk)}
            except OSError:
                pass  # The records fail again, and the next broker is asked.
            self.enqueue(records)


def read(nodes, topics):
    """Reads each topic from its leader, and waits for those that are not ready. Returns the sequence at each offset, by topic."""
    logs = {topic: {} for topic in topics}
    end = time.monotonic() + TIMEOUT_SECONDS
    for chunk in leaders.chunks(topics):
        while chunk:
            known = leaders.partitions(nodes[0], chunk)
            done = set()
            for id, node in enumerate(nodes, 1):
                done |= fetch(node, {one.topic: logs[one.topic] for one in known if one.leader == id})
            chunk = [topic for topic in chunk if topic not in done]
            if time.monotonic() > end:
                sys.exit(f"{nodes[0].name}: cannot read {chunk[:3]}")
            time.sleep(0.1 if chunk else 0)
    return logs


def fetch(node, logs):
    """Adds the next records to each log (Fetch v4). Returns the topics that are read up to their high watermark."""
    each = [wire.text(topic) + struct.pack(">iiqi", 1, 0, len(log), 1 << 20) for topic, log in logs.items()]
    with wire.connect(node.port, TIMEOUT_SECONDS) as connection:
        answer = wire.ask(connection, FETCH, 4, struct.pack(">iiiib", -1, 0, 0, 8 << 20, 0) + array(each))
    answer.int32()
    done = set()
    # All batches have the same size. The value is followed only by the number of headers.
    size = len(batch(0)) - 4
    for _ in range(answer.int32()):
        topic = answer.text()
        _, _, error, high_watermark, _ = struct.unpack(">iihqq", answer.bytes(26))
        answer.list(lambda: answer.bytes(16))
        records = answer.data()
        for end in range(size, len(records) + 1, size):
            (offset,) = struct.unpack_from(">q", records, end - size)
            logs[topic][offset] = int(records[end - 1 - VALUE_BYTES : end - 1])
        if error == 0 and len(logs[topic]) >= high_watermark:
            done.add(topic)
    return done
