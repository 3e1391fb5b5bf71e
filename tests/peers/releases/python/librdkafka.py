"""The steps, with librdkafka's Python client."""

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from jobs import NUMBERS, PLAIN, SCRAM, run

OPEN = {"bootstrap.servers": PLAIN}
LOGIN = {
    "bootstrap.servers": SCRAM,
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanisms": "SCRAM-SHA-256",
    "sasl.username": "ada",
    "sasl.password": "secret",
}


def create(topic):
    admin = AdminClient(OPEN)
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result()


def send(producer, topic, values):
    errors = []
    for value in values:
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None] * len(values), errors


def produce(topic, settings=OPEN):
    send(Producer(settings), topic, NUMBERS)


def consume(topic, settings=OPEN):
    consumer = Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])
    values = [message.value() for message in consumer.consume(len(NUMBERS), 60)]
    assert values == NUMBERS, values
    consumer.commit(asynchronous=False)
    consumer.close()


def transaction(topic):
    topic += ".transaction"
    producer = Producer({**OPEN, "transactional.id": topic})
    producer.init_transactions()
    for values, end in [([b"aborted"], producer.abort_transaction), (NUMBERS, producer.commit_transaction)]:
        producer.begin_transaction()
        send(producer, topic, values)
        end()
    consume(topic, {**OPEN, "isolation.level": "read_committed"})


def scram(topic):
    produce(topic + ".scram", LOGIN)
    consume(topic + ".scram", LOGIN)


run(create=create, produce=produce, consume=consume, transaction=transaction, scram=scram)
