"""A Kafka-compatible broker for test suites. pytest finds the fixture `sapwood_broker` by itself.

    with sapwood.Broker({"num.partitions": 3}) as broker:
        producer = Producer({"bootstrap.servers": broker.bootstrap_servers})
"""

from ._binary import find_binary
from ._broker import Broker, StartError

__all__ = ["Broker", "StartError", "find_binary"]
