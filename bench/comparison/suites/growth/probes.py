"""The probes. Each takes a dimension at one size, and returns its costs by name."""

import time

from ...options import fixed, scaled
from ...warm_up import warm_up
from .meter import typical


def idle(state):
    """Measures brokers without work. A full run waits long enough to include the tasks that run every 30 seconds.

    The syncs and deletions that follow the growth are not idle work. If a checkpointer or a flusher is busy after the first
    pause, the probe waits until it rests, and pauses again, so that the logs can close their files. This hides no periodic
    task: the wait has a limit, ignores all other threads, and nothing is subtracted from the measurement.
    """
    time.sleep(scaled(30, 0))
    if state.meter.await_syncs():
        time.sleep(scaled(30, 0))
    rate = state.meter.rate(scaled(30, 0.2))
    return {"idle, CPU ms/s": rate.cpu * 1e3, "idle, KB/s read": rate.read / 1e3}


def memory(state):
    return {"memory, KB each": (state.meter.resident() - state.empty_resident) / state.size / 1e3}


def request(name, send):
    """Returns a probe that repeats `send(state)`, which must not make the dimension grow."""

    def repeat(state, seconds):
        before = state.meter.total()
        count = 0
        while count == 0 or time.monotonic() < before.seconds + seconds:
            send(state)
            count += 1
        return state.meter.cost_since(before).times(1 / count)

    def probe(state):
        warm_up(state.broker, lambda: repeat(state, fixed(1, 0)))
        state.meter.calibrate()
        cost = typical(repeat(state, fixed(0.3, 0.02)) for _ in range(fixed(5, 1)))
        return {f"{name}, CPU us": cost.cpu * 1e6}

    return probe


def change(name, make, times=5):
    """Returns a probe that calls `make(state)` a few times, and includes the work that follows each response."""

    def once(state):
        before = state.meter.total()
        make(state)
        state.meter.await_idle()
        return state.meter.cost_since(before)

    def probe(state):
        state.meter.calibrate()
        cost = typical(once(state) for _ in range(fixed(times, 1)))
        return {f"{name}, CPU ms": cost.cpu * 1e3, f"{name}, KB written": cost.written / 1e3}

    return probe


def scrape(state):
    """Measures a scrape of /metrics, which Kafka does not have."""
    if state.trial.name == "kafka":
        return {}
    read = lambda state: len(state.broker.metrics())
    return request("a scrape", read)(state) | {"a scrape, KB": read(state) / 1e3}


def start(state):
    """Measures a start after a clean stop, until the broker takes records and is idle. List it last: it leaves a cold broker."""
    state.meter.calibrate()
    state.restart()
    state.meter.await_idle()
    used = state.meter.total()
    return {"a start, CPU ms": used.cpu * 1e3, "a start, KB read": used.read / 1e3}


produce = request("one produce", lambda state: state.produce())
metadata = request("Metadata for one topic", lambda state: state.describe())
