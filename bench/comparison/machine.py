"""The machine: its state before a measurement, and its description."""

import mmap
import os
import pathlib
import platform
import re
import socket
import tempfile
import time

from .options import given
from .programs import TARGET, background

# The memory that `reset_machine` touches: more than any of W1 to W6 writes between two calls.
TOUCHED = 3 << 30
IDLE_SECONDS, STALL_SECONDS = 8, 0.02


def reset_machine():
    """Puts disk and memory into the same state before each measurement.

    Otherwise, a measurement would pay for the dirty pages of the previous one. Also, the host of a virtual machine provides memory
    only when it is first touched, at nearly ten times the cost of a copy (measured: 2.4 instead of 0.3 CPU seconds per GB). So this
    touches some memory, and frees it for the page cache.
    """
    if given.brief:
        return
    os.sync()
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE
    mmap.mmap(-1, TOUCHED, flags=flags).close()


def await_idle_disk():
    """Waits until no sync has been slow for a while. Use this instead of `reset_machine` before measuring the latency of syncs.

    The host of a virtual machine takes freed memory back, and may stall the disk meanwhile. For 20 seconds after `reset_machine`, a bare
    loop of writes and syncs had stalls of up to 235 ms, and none before it.
    """
    if given.brief:
        return
    os.sync()
    with tempfile.TemporaryFile(dir=TARGET) as file:
        began = stalled = time.monotonic()
        while (now := time.monotonic()) < min(stalled + IDLE_SECONDS, began + 10 * IDLE_SECONDS):
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file.fileno())
            if time.monotonic() > now + STALL_SECONDS:
                stalled = time.monotonic()
            time.sleep(0.005)


def drop_page_cache():
    """Requires root."""
    if given.brief:
        return
    os.sync()  # Dirty pages cannot be dropped.
    pathlib.Path("/proc/sys/vm/drop_caches").write_text("3")
    reset_machine()


def keep_awake(cleanup):
    """Keeps all processors from sleeping until `cleanup` unwinds."""
    for _ in range(os.cpu_count()):
        cleanup.enter_context(background("chrt", "--idle", "0", "sh", "-c", "while :; do :; done"))


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def description():
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    return f"{os.cpu_count()} CPUs ({model[1] if model else '?'}), Linux {platform.release()}"
