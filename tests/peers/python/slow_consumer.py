"""A group member that takes its time for each record, until SIGTERM.

slow_consumer.py BOOTSTRAP TOPIC GROUP MILLISECONDS [KEY=VALUE...]
"""

import signal
import sys
import time

from confluent_kafka import Consumer

bootstrap, topic, group, milliseconds = sys.argv[1:5]
settings = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest"}
settings.update(setting.split("=", 1) for setting in sys.argv[5:])
consumer = Consumer(settings)
running = [True]
signal.signal(signal.SIGTERM, lambda *_: running.clear())

consumer.subscribe([topic], on_assign=lambda *_: print("assigned"))
while running:
    record = consumer.poll(0.5)
    if record is not None and not record.error():
        time.sleep(int(milliseconds) / 1000)
consumer.close()
