"""The end offset of a partition, for the peers that use confluent-kafka while leaders change."""

import time

from confluent_kafka import KafkaError, KafkaException


def end_offset(consumer, place, limit):
    """Returns the end offset of a partition. librdkafka does not retry this request if the leader has just changed."""
    deadline = time.monotonic() + limit
    while True:
        try:
            return consumer.get_watermark_offsets(place, limit)[1]
        except KafkaException as failure:
            if failure.args[0].code() != KafkaError.NOT_LEADER_FOR_PARTITION or time.monotonic() > deadline:
                raise
        consumer.list_topics(place.topic, limit)
        time.sleep(0.1)
