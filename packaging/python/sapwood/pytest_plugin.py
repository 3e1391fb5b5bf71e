"""The fixtures for pytest, which loads this module through an entry point."""

import pytest

from ._broker import Broker


@pytest.fixture
def sapwood_config():
    """The keys of server.properties for `sapwood_broker`. Override or parametrize this fixture to set some."""
    return {}


@pytest.fixture
def sapwood_broker(sapwood_config):
    """An empty Kafka-compatible broker for this test, with `bootstrap_servers`, `schema_registry_url` and `console_url`."""
    with Broker(sapwood_config) as broker:
        yield broker
