"""Sends requests that are written as plain values, and measures the broker's CPU time for each.

An int has four bytes, a bool one, a str or None is a string, a list is an array, a tuple is a struct, and bytes are
sent as they are. In a flexible version, None is also a null array.
"""

import struct
import time

from ... import wire
from ..groups import compact, count, length
from . import requests
from .meter import cpu_clock

int8, int16, int64, double = (struct.Struct(form).pack for form in (">b", ">h", ">q", ">d"))
# The sizes of the letters in a path: int16, int32, int64 and uuid. The others are `s` for a string, and `a` for the
# length of an array, which leads into its first element.
SIZES = {"h": 2, "i": 4, "q": 8, "u": 16}
CONCURRENT_TRANSACTIONS = 51
# A broker has finished a request once it uses less than a tenth of this time, in seconds, while the caller waits for it.
PAUSE = 0.002
PAUSES_MAX = 500


def encode(value, is_flexible):
    each = lambda values: b"".join(encode(one, is_flexible) for one in values)
    match value:
        case bytes():
            return value
        case bool():
            return int8(value)
        case int():
            return struct.pack(">i", value)
        case None:
            return b"\0" if is_flexible else int16(-1)
        case str():
            return compact(value) if is_flexible else wire.text(value)
        case list():
            return (count(len(value)) if is_flexible else struct.pack(">i", len(value))) + each(value)
        case tuple():
            return each(value) + (b"\0" if is_flexible else b"")


def skip(answer, path, is_flexible):
    """Reads the fields that the letters of `path` stand for."""
    for letter in path:
        if letter in SIZES:
            answer.bytes(SIZES[letter])
        elif letter == "s":
            answer.bytes(length(answer) if is_flexible else answer.int16())
        elif (length(answer) if is_flexible else answer.int32()) < 1:
            raise requests.NotReady("a response has no results")


class Caller:
    """`costs` has the name and the CPU seconds of each request, and `keys` the keys of their APIs."""

    def __init__(self, connection, broker):
        self.connection = connection
        self.clock = cpu_clock(broker.process.pid)
        self.costs = []
        self.keys = set()

    def call(self, name, key, version, path, *fields, error=0, is_flexible=False):
        """Sends a request until the broker is ready for it. `path` leads to an error code. Returns the rest of the response."""
        # The header of a flexible version ends with its tagged fields.
        tags = b"\0" if is_flexible else b""
        body = tags + encode(fields, is_flexible)

        def attempt():
            before = time.clock_gettime(self.clock)
            answer = wire.ask(self.connection, key, version, body)
            cost = self.await_idle() - before
            answer.bytes(len(tags))
            skip(answer, path, is_flexible)
            found = answer.int16()
            if found == CONCURRENT_TRANSACTIONS:
                raise requests.NotReady("the last transaction has not ended")
            if found != error:
                requests.check(found, f"send {name}")
            self.costs.append((name, cost))
            return answer

        self.keys.add(key)
        return requests.with_retries(attempt)

    def call_flexible(self, *arguments):
        return self.call(*arguments, is_flexible=True)

    def await_idle(self):
        """Waits for the work that goes on after a response, and returns the CPU time so far."""
        used = time.clock_gettime(self.clock)
        for _ in range(PAUSES_MAX):
            time.sleep(PAUSE)
            before, used = used, time.clock_gettime(self.clock)
            if used - before < PAUSE / 10:
                break
        return used
