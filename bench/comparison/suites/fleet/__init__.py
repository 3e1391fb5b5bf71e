"""A fleet of log shippers: small and compressed batches from 1,000 connections, and scrapes of the metrics.

Each connection has one request in flight, and sends events of 545 bytes of JSON with acks=1 to a topic with 16 partitions. A part
such as `tls-16` sends batches of 16 events over TLS, with each codec in turn. `single` has only one connection. In `indexer`, each
host sends 16 events a second with zstd, and `sapwood topic index` reads along.

Each figure is the broker's processor time. The target is 1.5 times the floor, for compressed batches and for `single`:

    uncompressed, single   the null broker, which has no TLS
    a codec                Sapwood's uncompressed row, plus the time of the codec alone on the same records
    indexer                the same load without the indexer

A compressed batch has fewer bytes to receive and to write, so a large one can cost less than its floor.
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
