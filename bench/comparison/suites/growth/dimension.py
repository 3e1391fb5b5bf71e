"""A dimension: one kind of state that grows, and the probes that run at each of its sizes."""

import math
from statistics import linear_regression

from ... import wire
from ...machine import free_port
from ...options import scaled
from . import probes, requests
from .meter import Meter

STEPS = {"small": 1, "medium": 4, "large": 16}
# The topic of the probes, which has one partition.
BUSY = "busy"
RECORD = wire.batch(b"x" * 100)


class Dimension:
    """A subclass sets the attributes below, and defines `add`. It may extend `open`.

    unit       the name of the items
    smallest   the first size of a full run, and that of a brief one
    settings   broker settings
    probes     the measurements at each size, in order
    skipped    the brokers that it does not measure
    """

    settings = {}
    skipped = ()

    def __init__(self, trial):
        self.trial = trial
        self.size = 0
        self.nodes = []
        self.meter = Meter(self.nodes)
        self.open()
        if probes.start in self.probes:
            # A restarted broker has another footprint than a new one, so all sizes must have a restarted one.
            self.restart()
        self.meter.await_idle(15)
        self.empty_resident = self.meter.resident()

    @classmethod
    def measure(cls, trial):
        """Runs the probes at each size, and returns the figures of the part."""
        if trial.name in cls.skipped:
            return {}
        state = cls(trial)
        sizes = [scaled(*cls.smallest) * factor for factor in STEPS.values()]
        costs = {}
        for size in sizes:
            state.add(range(state.size, size))
            state.size = size
            for probe in cls.probes:
                for name, cost in probe(state).items():
                    costs.setdefault(name, []).append(max(cost, 0))
        heading = f"{' / '.join(f'{size:,}' for size in sizes)} {cls.unit}"
        rows = cls.select({name: columns(sizes, row) for name, row in costs.items()})
        return {f"{heading}; {name}: {column}": value for name, row in rows.items() for column, value in row.items()}

    @staticmethod
    def select(rows):
        """Returns the rows to report."""
        return rows

    def open(self):
        """Starts the empty broker."""
        self.use(self.configured(self.trial.broker()).start())

    def add(self, numbers):
        """Adds the items with these numbers."""
        raise NotImplementedError

    def configured(self, broker):
        # The records have old timestamps. The HTTP port is open, so that its periodic tasks count.
        broker.settings |= {"log.retention.ms": -1, "http.listener": f"127.0.0.1:{free_port()}"} | self.settings
        return broker

    def use(self, broker):
        """Makes a running broker the only one, and creates the busy topic on it."""
        self.nodes[:] = [broker]
        broker.create(BUSY, {})
        self.connect(broker)

    def connect(self, leader):
        """Connects to the leader of the busy topic, and waits until it takes records."""
        self.broker = leader
        self.connection = self.trial.cleanup.enter_context(wire.connect(leader.port, requests.TIMEOUT_SECONDS))
        requests.with_retries(self.produce)

    def restart(self):
        self.broker.stop()
        self.connect(self.broker.start())

    def produce(self):
        requests.produce(self.connection, BUSY, [RECORD])

    def describe(self):
        requests.metadata(self.connection, BUSY)


def columns(sizes, costs):
    """Returns the costs at each size, and their exponent."""
    cells = dict(zip(STEPS, costs))
    if min(costs) > 0:
        slope = linear_regression([math.log(size) for size in sizes], [math.log(cost) for cost in costs]).slope
        # Adding zero turns -0.0 into 0.0.
        cells["exponent"] = round(slope, 2) + 0
    return cells
