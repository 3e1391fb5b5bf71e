"""The load of the suite `disk` with librdkafka: sends keyed records at a fixed rate, and measures each from the time at which it was due.

    steady.py BOOTSTRAP TOPIC FILE_OF_VALUES COMPRESSION RATE WARM_UP_SECONDS SECONDS

It prints "begin" after the warm-up, and finally "end", the median and the 99th percentile in milliseconds.
"""

import pathlib
import sys
import time

from .programs import confluent_kafka

bootstrap, topic, file, compression = sys.argv[1:5]
rate, warm_up, seconds = map(int, sys.argv[5:])
values, took = pathlib.Path(file).read_bytes().splitlines(), []
producer = confluent_kafka().Producer({"bootstrap.servers": bootstrap, "compression.type": compression, "queue.buffering.max.messages": 0})
producer.list_topics(topic, timeout=60)
start = time.monotonic()
for number in range(rate * (warm_up + seconds)):
    due = start + number / rate
    time.sleep(max(due - time.monotonic(), 0))
    if number == rate * warm_up:
        print("begin", flush=True)
    on_delivery = lambda error, _, due=due: sys.exit(str(error)) if error else due >= start + warm_up and took.append(time.monotonic() - due)
    producer.produce(topic, values[number % len(values)], f"key-{number}", on_delivery=on_delivery)
    producer.poll(0)
producer.flush()
took.sort()
print("end", took[len(took) // 2] * 1000, took[len(took) * 99 // 100] * 1000)
