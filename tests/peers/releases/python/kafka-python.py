"""The steps, with kafka-python."""

from itertools import islice

import kafka

from jobs import NUMBERS, PLAIN, SCRAM, run

OPEN = {"bootstrap_servers": PLAIN}
LOGIN = {
    "bootstrap_servers": SCRAM,
    "security_protocol": "SASL_PLAINTEXT",
    "sasl_mechanism": "SCRAM-SHA-256",
    "sasl_plain_username": "ada",
    "sasl_plain_password": "secret",
}


def create(topic):
    admin = kafka.admin.KafkaAdminClient(**OPEN)
    admin.create_topics([kafka.admin.NewTopic(topic, 1, 1)])
    admin.close()


def send(producer, topic, values):
    for sent in [producer.send(topic, key=b"key", value=value) for value in values]:
        sent.get(60)


def produce(topic, settings=OPEN):
    producer = kafka.KafkaProducer(**settings)
    send(producer, topic, NUMBERS)
    producer.close()


def consume(topic, settings=OPEN):
    consumer = kafka.KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", enable_auto_commit=False, **settings)
    values = [message.value for message in islice(consumer, len(NUMBERS))]
    assert values == NUMBERS, values
    consumer.commit()
    consumer.close()


def transaction(topic):
    topic += ".transaction"
    producer = kafka.KafkaProducer(transactional_id=topic, **OPEN)
    producer.init_transactions()
    for values, end in [([b"aborted"], producer.abort_transaction), (NUMBERS, producer.commit_transaction)]:
        producer.begin_transaction()
        send(producer, topic, values)
        end()
    producer.close()
    consume(topic, {**OPEN, "isolation_level": "read_committed"})


def scram(topic):
    produce(topic + ".scram", LOGIN)
    consume(topic + ".scram", LOGIN)


run(create=create, produce=produce, consume=consume, transaction=transaction, scram=scram)
