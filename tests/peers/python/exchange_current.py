"""The newest librdkafka as the counterpart of the old clients. Its records have headers and a producer id, which they cannot receive."""

from confluent_kafka import OFFSET_BEGINNING, OFFSET_STORED, Consumer, Producer, TopicPartition

from common import expect, until
from exchange import BATCH_BYTES, Entry, collect, run


class Client:
    def __init__(self, bootstrap, topic):
        self.settings, self.topic = {"bootstrap.servers": bootstrap}, topic
        producer = Producer(self.settings)
        self.partitions = until("the topic", lambda: len(producer.list_topics(topic, 30).topics[topic].partitions))

    def write(self, codec, entries):
        if codec == "sparse":
            return self.write_sparse(entries)
        settings = {"compression.type": codec, "batch.size": BATCH_BYTES, "linger.ms": 100, "enable.idempotence": True}
        producer, errors = Producer({**self.settings, **settings}), []
        for entry in entries:
            fields = {"partition": entry.partition, "timestamp": entry.timestamp, "headers": [("app", b"web")]}
            producer.produce(self.topic, entry.value, entry.key, on_delivery=lambda error, _: error and errors.append(error), **fields)
        until("the records to be sent", lambda: producer.flush(0.2) == 0)
        expect(not errors, f"records were rejected: {errors[:3]}")

    def write_sparse(self, entries):
        """Puts a marker at each offset that ends in 3. Other gaps get a record that the next entry supersedes."""
        producer = Producer({**self.settings, "compression.type": "zstd", "linger.ms": 100, "transactional.id": self.topic})
        producer.init_transactions(60)
        producer.begin_transaction()
        end = 0
        for entry in entries:
            for offset in range(end, entry.offset + 1):
                if offset % 10 == 3:
                    producer.commit_transaction(60)
                    producer.begin_transaction()
                else:
                    producer.produce(self.topic, entry.value, entry.key, partition=0, timestamp=entry.timestamp)
            end = entry.offset + 1
        producer.commit_transaction(60)

    def read(self, count):
        return self.fetch(OFFSET_BEGINNING, count)

    def commit(self, offsets):
        consumer = self.consumer()
        results = consumer.commit(offsets=[TopicPartition(self.topic, *position) for position in offsets.items()], asynchronous=False)
        consumer.close()
        expect(not any(result.error for result in results), f"the commit returned {results}")

    def resume(self, count):
        return self.fetch(OFFSET_STORED, count)

    def consumer(self):
        settings = {"group.id": self.topic, "enable.auto.commit": False, "auto.offset.reset": "error", "check.crcs": True}
        return Consumer({**self.settings, **settings, "fetch.wait.max.ms": 50})

    def fetch(self, start, count):
        consumer = self.consumer()
        consumer.assign([TopicPartition(self.topic, partition, start) for partition in range(self.partitions)])
        try:
            return collect(count, lambda: map(entry_of, consumer.consume(count, 0.1)))
        finally:
            consumer.close()


def entry_of(message):
    expect(message.error() is None, f"consume: {message.error()}")
    return Entry(message.partition(), message.offset(), message.timestamp()[1], message.key(), message.value())


run(Client)
