"""Code shared by the Python peers: the records, the checks on what is read back, and the report of the outcome.

A peer is run as `peer.py BOOTSTRAP LINES PREFIX SCENARIO...` and prints `ok NAME` or `fail NAME REASON` for each scenario.
For a secured broker, the client is configured with
`PEER_PROTOCOL`, `PEER_CA`, `PEER_CERTIFICATE` (certificate and key), `PEER_MECHANISM`, `PEER_USER` and `PEER_PASSWORD`.
"""

import logging
import os
import sys
import threading
import time
import traceback
from collections import namedtuple

Line = namedtuple("Line", "seq key text")
Record = namedtuple("Record", "partition offset key value headers")


class Fault(Exception):
    """The broker did not behave as expected."""


def expect(condition, message):
    if not condition:
        raise Fault(message)


def headers_of(line):
    """The headers of each record, in a form that every client accepts."""
    return [("seq", str(line.seq).encode()), ("app", b"web"), ("app", "straße".encode())]


def check(records, lines, at_least_once=False):
    """Checks that every line was read back unchanged, exactly once unless `at_least_once`, and in order within its partition."""
    sent = {line.seq: line for line in lines}
    seen = set()
    last = {}
    for record in records:
        seq = int(dict(record.headers)["seq"])
        line = sent.get(seq)
        expect(line is not None, f"record {seq} was never sent to this topic")
        expect(record.key == line.key.encode(), f"record {seq} has the key {record.key!r}")
        expect(record.value == line.text.encode(), f"record {seq} has the value {record.value!r}")
        expect(list(record.headers) == headers_of(line), f"record {seq} has the headers {record.headers!r}")
        if seq in seen:
            expect(at_least_once, f"record {seq} was read twice")
            continue
        seen.add(seq)
        before = last.get(record.partition, (-1, -1))
        expect(record.offset > before[0], f"offset {record.offset} of partition {record.partition} follows {before[0]}")
        expect(seq > before[1], f"record {seq} of partition {record.partition} follows {before[1]}")
        last[record.partition] = (record.offset, seq)
    expect(len(seen) == len(lines), f"{len(seen)} of {len(lines)} records were read back")


def told(**variables):
    """Client settings read from the given environment variables. Settings whose variable is not set are left out."""
    return {name: os.environ[variable] for name, variable in variables.items() if variable in os.environ}


# Only a safeguard: a wait ends as soon as its condition holds.
PATIENCE_SECONDS = 60.0


def until(what, probe):
    """Polls `probe` until it returns something true, and returns that."""
    end = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < end:
        answer = probe()
        if answer:
            return answer
        time.sleep(0.02)
    raise Fault(f"timed out after {PATIENCE_SECONDS} s waiting for {what}")


class Member(threading.Thread):
    """A member of a consumer group that polls in its own thread until `leave()` is called.

    `consumer` needs `poll_records()`, `partitions()` and `close()`.
    """

    def __init__(self, consumer):
        super().__init__(daemon=True)
        self.consumer = consumer
        self.records = []
        self.assigned = set()
        self.error = None
        self.leaving = threading.Event()

    def run(self):
        try:
            while not self.leaving.is_set():
                self.records.extend(self.consumer.poll_records())
                self.assigned = self.consumer.partitions()
            self.consumer.close()
        except Exception as error:  # reported by leave()
            traceback.print_exc()
            self.error = error

    def leave(self):
        self.leaving.set()
        self.join(60)
        expect(not self.is_alive(), "the consumer did not close within 60 s")
        expect(self.error is None, f"a member failed: {self.error}")
        self.assigned = set()


def share(make_member, produce, lines, partitions):
    """Three members share `partitions`; one joins late and one leaves while records are being produced."""
    half, quarter = len(lines) // 2, len(lines) // 4
    wanted = set(range(partitions))

    def shared(*members):
        for member in members:
            expect(member.error is None, f"a member failed: {member.error}")
        sets = [member.assigned for member in members]
        return all(sets) and set().union(*sets) == wanted and sum(map(len, sets)) == partitions

    first, second = Member(make_member(1)), Member(make_member(2))
    first.start()
    second.start()
    produce(lines[:quarter])
    until("two members to share", lambda: shared(first, second))
    # The first member may have read all earlier records by itself.
    produce(lines[quarter:half])
    until("both to read", lambda: first.records and second.records)
    third = Member(make_member(3))
    third.start()
    until("three members to share", lambda: shared(first, second, third))
    first.leave()
    until("the remaining two members to share", lambda: shared(second, third))
    produce(lines[half:])
    members = [first, second, third]

    def all_seen():
        expect(not any(member.error for member in members), f"a member failed: {[m.error for m in members]}")
        return {dict(r.headers)["seq"] for m in members for r in m.records} >= {str(line.seq).encode() for line in lines}

    until("all records", all_seen)
    second.leave()
    third.leave()
    for member in members:
        expect(member.records, "a member read no records")
    by_place = {(r.partition, r.offset): r for m in members for r in m.records}
    check([by_place[place] for place in sorted(by_place)], lines)


class Log(logging.Handler):
    """Collects the warnings of a client: older clients report only there why they cannot connect."""

    def __init__(self):
        super().__init__(logging.WARNING)
        self.lines = []
        logging.getLogger().addHandler(self)

    def emit(self, record):
        self.lines.append(record.getMessage())


def main(scenarios):
    """Runs the scenarios named on the command line; `scenarios` maps a name to a function of (bootstrap, lines, topic)."""
    bootstrap, path, prefix, *names = sys.argv[1:]
    with open(path, encoding="utf-8") as file:
        lines = [Line(int(seq), key, text) for seq, key, text in (row.rstrip("\n").split("\t") for row in file)]
    log = Log()
    for name in names:
        log.lines.clear()
        started = time.monotonic()
        try:
            scenarios[name](bootstrap, lines, prefix + name)
            print(f"ok {name} {time.monotonic() - started:.1f} s", flush=True)
        except Exception as error:
            traceback.print_exc(limit=8)
            # The first warnings name the cause. The last ones may only say that a retry ran out of time.
            warnings = log.lines[:3] + log.lines[3:][-3:]
            reason = " | ".join([f"{type(error).__name__}: {error}", *warnings]).replace("\n", " ")
            print(f"fail {name} {reason}", flush=True)
