"""A fleet of log shippers: small and compressed batches from 1,000 connections, and scrapes of the metrics.

Each figure is the broker's processor time, and most of Sapwood's have a floor beside them. bench/RESULTS.md defines the floors.
A part such as `tls-16` sends batches of 16 events over TLS, with each codec in turn. `single` has one request in flight on one
connection, and in `indexer`, `sapwood topic index` reads along.
"""

import functools

from . import loads, scrapes

BROKERS = ["sapwood", "kafka"]
PARTS = {
    **{f"plain-{size}": functools.partial(loads.batches, "plain", size) for size in loads.REQUESTS},
    **{f"tls-{size}": functools.partial(loads.batches, "TLS", size) for size in loads.REQUESTS},
    "single": loads.single,
    "indexer": loads.indexer,
    "scrape-topics": scrapes.topics,
    "scrape-groups": scrapes.groups,
}
BRIEF_PARTS = ["plain-1", "tls-500", "single", "indexer", "scrape-topics", "scrape-groups"]
