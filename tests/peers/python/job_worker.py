"""Workers that ask for one job at a time: job_worker.py ADDRESS WORKERS QUEUE...

Each QUEUE names both a share group and its topic, and gets this many workers. They use librdkafka, which acknowledges a job with its next
poll. With an ADDRESS that begins with `amqp://`, they use pika and the queues of RabbitMQ instead.

The program prints `ready`, and starts its workers at the end of its input. A job is a name and the milliseconds for which it sleeps. Around
each run, a worker prints `began` and `ended` with the time, the queue, its own name and the job's name.
"""

import os
import sys
import threading
import time


def run(queue, value):
    job, length_ms = value.decode().split(" ")
    worker = f"{os.getpid()}-{threading.get_ident()}"
    say = lambda event: os.write(1, f"{event} {time.time_ns() // 1_000_000} {queue} {worker} {job}\n".encode())
    say("began")
    time.sleep(float(length_ms) / 1000)
    say("ended")


def work_with_librdkafka(address, queue):
    consumer = ShareConsumer({"bootstrap.servers": address, "group.id": queue, "max.poll.records": 1, "log_level": 3})
    consumer.subscribe([queue])
    while True:
        for message in consumer.poll(1):
            run(queue, message.value())


def work_with_pika(address, queue):
    channel = BlockingConnection(URLParameters(address)).channel()
    channel.basic_qos(prefetch_count=1)
    for delivery, _, value in channel.consume(queue):
        run(queue, value)
        channel.basic_ack(delivery.delivery_tag)


address, workers, *queues = sys.argv[1:]
if is_amqp := address.startswith("amqp://"):
    from pika import BlockingConnection, URLParameters
else:
    from confluent_kafka import ShareConsumer
os.write(1, b"ready\n")
sys.stdin.read()
for queue in queues * int(workers):
    threading.Thread(target=work_with_pika if is_amqp else work_with_librdkafka, args=(address, queue)).start()
