"""The scenarios in which clients older than Kafka 0.11 exchange records and offsets with each other and with current clients.

A peer is run as `peer BOOTSTRAP LINES PREFIX ACTION-CODEC...`, and reports as `common.py` describes. Each row of LINES has a number, a key
and a value, separated by tabs. The topic and the group are both named PREFIX + CODEC, and the broker must create topics automatically.

    write       writes all lines with the codec
    read        reads the topic from its start, and compares offsets, keys and values with the lines
    timestamps  like read, but also compares timestamps; writer and reader both need message format 1 or later
    commit      commits offset 10 for partition 0, 11 for partition 1, and so on
    resume      reads from the group's offsets, and compares the records with the remaining lines

The codec `sparse` is zstd with transactions, on a compacted topic with one partition. Only the current client can write it. The numbers of
LINES then have gaps, which become transaction markers and compacted records.

Every peer derives the same records from LINES, so one client can check the work of another. Lines go to the partitions in turn. Some keys
and values are null, and timestamps lie just before the file's modification time, out of order. Fetches are smaller than a partition.
"""

import importlib.machinery
import os
import re
import sys
from collections import namedtuple

from common import expect, main, until

BATCH_BYTES = 8192
BATCH_RECORDS = 50
FETCH_BYTES = 16384
COMMITTED = 10

Entry = namedtuple("Entry", "partition offset timestamp key value")


def allow_async_as_a_name(package):
    """Lets Python import a package that was written before `async` and `await` became keywords."""
    compile_source = importlib.machinery.SourceFileLoader.source_to_code

    def renamed(loader, source, *arguments, **options):
        if loader.name.split(".")[0] == package:
            source = re.sub(rb"\b(async|await)\b", rb"\1_", source)
        return compile_source(loader, source, *arguments, **options)

    importlib.machinery.SourceFileLoader.source_to_code = renamed


def collect(count, fetch):
    """Calls `fetch` until it has returned `count` records."""
    found = []
    until(f"{count} records", lambda: found.extend(fetch()) or len(found) >= count)
    return found


def entries_of(lines, partitions):
    modified = int(os.path.getmtime(sys.argv[2])) * 1000
    for line in lines:
        n = line.seq
        key = None if n % 10 == 3 else line.key.encode()
        value = None if n % 100 == 7 else line.text.encode()
        yield Entry(n % partitions, n // partitions, modified - n % 7, key, value)


def compare(found, wanted, timestamps=False):
    def comparable(entries):
        return sorted((e if timestamps else e._replace(timestamp=None) for e in entries), key=lambda e: e.partition)

    for actual, expected in zip(comparable(found), comparable(wanted)):
        expect(actual == expected, f"read {actual} instead of {expected}")
    expect(len(found) == len(wanted), f"read {len(found)} records instead of {len(wanted)}")


def run(client_class):
    """Runs the scenarios named on the command line. `client_class` takes the bootstrap address and a topic."""

    def scenario(action, codec):
        def play(bootstrap, lines, _):
            client = client_class(bootstrap, sys.argv[3] + codec)
            entries = list(entries_of(lines, client.partitions))
            rest = [entry for entry in entries if entry.offset >= COMMITTED + entry.partition]
            actions = {
                "write": lambda: client.write(codec, entries),
                "read": lambda: compare(client.read(len(entries)), entries),
                "timestamps": lambda: compare(client.read(len(entries)), entries, timestamps=True),
                "commit": lambda: client.commit({partition: COMMITTED + partition for partition in range(client.partitions)}),
                "resume": lambda: compare(client.resume(len(rest)), rest),
            }
            actions[action]()

        return play

    main({name: scenario(*name.split("-")) for name in sys.argv[4:]})
