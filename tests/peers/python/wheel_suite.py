"""A user's test suite with the wheel's fixture. tests/tests/system/wheel.rs runs it in an empty directory."""

import json
import os
import pathlib
import time
import urllib.request

import pytest
import sapwood
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient

PARALLEL = 8
TIMEOUT_SECONDS = 120


def await_the_others(number, broker):
    """Publishes this broker's address, and waits until all brokers run at the same time."""
    pathlib.Path(f"{number}.partial").write_text(broker.bootstrap_servers)
    os.rename(f"{number}.partial", f"{number}.address")
    end = time.monotonic() + TIMEOUT_SECONDS
    while len(list(pathlib.Path().glob("*.address"))) < PARALLEL or "HANG" in os.environ:
        assert time.monotonic() < end
        time.sleep(0.05)


@pytest.mark.parametrize("number", range(PARALLEL))
def test_parallel_brokers_share_nothing(sapwood_broker, number):
    servers = {"bootstrap.servers": sapwood_broker.bootstrap_servers}
    producer = Producer(servers)
    producer.produce("orders", str(number))
    assert producer.flush(TIMEOUT_SECONDS) == 0
    schema = json.dumps({"schema": json.dumps({"type": "fixed", "name": "f", "size": number + 1})})
    url = f"{sapwood_broker.schema_registry_url}/subjects/orders-value/versions"
    request = urllib.request.Request(url, schema.encode(), {"Content-Type": "application/json"})
    with urllib.request.urlopen(request) as response:
        assert json.load(response)["id"] == 1
    await_the_others(number, sapwood_broker)

    consumer = Consumer({**servers, "group.id": "readers", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert consumer.poll(TIMEOUT_SECONDS).value() == str(number).encode()
    consumer.close()


@pytest.mark.parametrize("sapwood_config", [{"num.partitions": 3, "auto.create.topics.enable": True, "metrics.compat": ["jmx", "exporter"]}])
def test_single_broker_takes_a_configuration(sapwood_broker):
    producer = Producer({"bootstrap.servers": sapwood_broker.bootstrap_servers})
    producer.produce("orders", "first")
    assert producer.flush(TIMEOUT_SECONDS) == 0
    assert len(producer.list_topics(timeout=TIMEOUT_SECONDS).topics["orders"].partitions) == 3


def test_single_broker_ignores_the_variables_of_the_application(monkeypatch):
    monkeypatch.setenv("KAFKA_NODE_ID", "7")
    monkeypatch.setenv("SAPWOOD_NODE_ID", "7")
    with sapwood.Broker() as broker:
        admin = AdminClient({"bootstrap.servers": broker.bootstrap_servers})
        assert list(admin.list_topics(timeout=TIMEOUT_SECONDS).brokers) == [1]
    broker.stop()


def test_single_broker_explains_why_it_does_not_start():
    with pytest.raises(sapwood.StartError, match="num.partitions"):
        sapwood.Broker({"num.partitions": "many"})


def test_single_broker_that_crashes_is_reported(capsys):
    with sapwood.Broker() as broker:
        broker._process.kill()
    assert "its exit status is -9" in capsys.readouterr().err
