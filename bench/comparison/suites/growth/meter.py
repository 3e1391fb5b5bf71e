"""The CPU time, I/O and memory of a set of brokers."""

import contextlib
import pathlib
import time
from statistics import median
from typing import NamedTuple

from ...options import fixed

# Brokers are idle once they use no more than this share of a processor beyond their idle cost.
IDLE_SHARE = 0.05


class Usage(NamedTuple):
    """Seconds on the wall clock and on the processors, and the bytes of read and write calls."""

    seconds: float
    cpu: float
    read: float
    written: float

    def minus(self, other):
        return Usage(*(ours - theirs for ours, theirs in zip(self, other)))

    def times(self, factor):
        return Usage(*(value * factor for value in self))


def typical(usages):
    """Returns the median of each field, which leaves out the periodic tasks that hit a single sample."""
    return Usage(*map(median, zip(*usages)))


def cpu_clock(pid):
    """Returns Linux's id of a process's CPU clock, as `clock_getcpuclockid` does. It counts nanoseconds, also of ended threads."""
    return ~pid << 3 | 2


def syncers(pid):
    """Returns the status of each checkpointer and segment flusher of a process, by its id. Kafka has none."""
    found = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        # Other threads may end meanwhile.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            status = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
            if "checkpointer" in status["Name"] or "flusher" in status["Name"]:
                found[task.name] = status["State"].split()[0], int(status["voluntary_ctxt_switches"])
    return found


class Meter:
    """Measures the sum over `nodes`. `idle` is their usage in a second without work."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.idle = Usage(1, 0, 0, 0)

    def total(self):
        """Returns the usage since the processes have started."""
        cpu = read = written = 0
        for node in self.nodes:
            node.check_alive()
            cpu += time.clock_gettime(cpu_clock(node.process.pid))
            io = dict(line.split(": ") for line in pathlib.Path(f"/proc/{node.process.pid}/io").read_text().splitlines())
            read += int(io["rchar"])
            written += int(io["wchar"])
        return Usage(time.monotonic(), cpu, read, written)

    def resident(self):
        return sum(node.resident() for node in self.nodes)

    def rate(self, seconds):
        """Waits, and returns the usage per second."""
        before = self.total()
        time.sleep(seconds)
        used = self.total().minus(before)
        return used.times(1 / used.seconds)

    def cost_since(self, before):
        """Returns the usage since an earlier total, without the idle cost."""
        used = self.total().minus(before)
        return used.minus(self.idle.times(used.seconds))

    def await_idle(self, limit=120, window=0.2):
        """Waits for the work that goes on after a response, but no longer than `limit` seconds."""
        end = time.monotonic() + fixed(limit, 0)
        while self.rate(fixed(window, 0.02)).cpu > self.idle.cpu + IDLE_SHARE and time.monotonic() < end:
            pass

    def is_syncing(self):
        """Returns whether a checkpointer or a segment flusher runs within a second.

        A checkpointer wakes ten times a second until its journal is idle. New segments bypass the journal, and go to the flushers.
        The bytes written would not tell: a sync adds none, and an idle broker writes some every five seconds.
        """

        def threads():
            return [thread for node in self.nodes for thread in sorted(syncers(node.process.pid).items())]

        before = threads()
        time.sleep(1)
        return threads() != before or any(state != "S" for _, (state, _) in before)

    def await_syncs(self, limit=300):
        """Waits until those threads rest, but no longer than `limit` seconds. Returns whether they had work."""
        end = time.monotonic() + fixed(limit, 0)
        had_work = False
        while time.monotonic() < end and self.is_syncing():
            had_work = True
        return had_work

    def calibrate(self):
        """Measures the idle cost. Each sample is as long as the wait of a follower's fetch."""
        # The idle cost may have grown by more than an idle broker's share, so this wait is short.
        self.await_idle(15)
        self.idle = typical(self.rate(fixed(0.5, 0.02)) for _ in range(3))
