"""The recent data that stays in the page cache while a consumer reads 3 GB of old records.

Requires root: the broker runs in a control group with a memory limit.
"""

import ctypes
import mmap
import os
import sys
import time

from ..cgroups import ControlGroup
from ..loads import bench, command
from ..options import fixed
from ..programs import background

BROKERS = ["sapwood", "kafka"]
ROUNDS = 1
HAS_CASES = True
SIZE, RATE = 1000, 5000


def resident(path):
    """Returns, for each page of a file, whether it is in memory."""
    libc = ctypes.CDLL(None)
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ | mmap.PROT_WRITE) as window:
        pages = (ctypes.c_ubyte * (len(window) // mmap.PAGESIZE + 1))()
        start = ctypes.c_char.from_buffer(window)
        libc.mincore(ctypes.c_void_p(ctypes.addressof(start)), ctypes.c_size_t(len(window)), pages)
        del start
        return [page & 1 for page in pages]


def in_memory(data, written, ages):
    """Returns the percentage of data still in memory, for each age in seconds. The writer has run for `written` seconds."""
    newest = sorted(data.glob("hot-0/*.log"))[-1]
    pages, second = resident(newest), RATE * (SIZE + 10) / mmap.PAGESIZE
    end = written * second
    parts = (pages[int(end - (behind + 1) * second) : int(end - behind * second)] for behind in ages)
    return [100 * sum(part) // max(len(part), 1) for part in parts]


def read_old_records(trial):
    """Returns the percentages in memory before the read, their minimums during the read, and the duration of the read."""
    count = fixed(3_000_000, 10_000)
    seconds = fixed(45, 15)
    ages = fixed([1, 4, 8, 12], [1])
    group = ControlGroup(trial.cleanup, "memory", "cold")
    broker = trial.broker().start()
    bench(broker, "produce", "-t", "old", "-n", count, "-s", SIZE, "--batch", "1MB")
    os.sync()
    data = broker.directory / "data"
    for path in data.glob("old-*/*.log"):
        with open(path) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    limit = broker.resident() + (500 << 20)
    group.take(broker)
    group.set("memory.limit_in_bytes" if group.is_v1 else "memory.max", limit)
    writer = command(broker, "bench", "produce", "-t", "hot", "-r", RATE, "-s", SIZE, "-d", f"{seconds}s")
    trial.cleanup.enter_context(background(*writer))
    started = time.monotonic()
    time.sleep(ages[-1] + 4)
    # Subtract a second, because the amount written is only estimated from the rate.
    look = lambda: in_memory(data, time.monotonic() - started - 1, ages)
    before = look()
    seen = []
    began = time.monotonic()
    with background(*command(broker, "bench", "consume", "-t", "old", "-n", count)) as reader:
        while not seen or reader.poll() is None and time.monotonic() - started < seconds - 2:
            time.sleep(0.5)
            seen.append(look())
        if reader.poll():
            sys.exit("the reader of old records has failed")
    took = time.monotonic() - began
    rows = {"before": before, "meanwhile": map(min, zip(*seen))}
    figures = {f"{when}: % in memory, {age} s old": share for when, row in rows.items() for age, share in zip(ages, row)}
    return figures | {"meanwhile: s of reading": took}


PARTS = {"read": read_old_records}
