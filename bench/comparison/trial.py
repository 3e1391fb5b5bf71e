"""A trial: one part of a suite, on one kind of broker, in one round."""

from .brokers import BROKERS
from .cluster import Cluster


class Trial:
    """Gives a part its directory and its brokers. `cleanup` is an ExitStack, which unwinds when the part ends."""

    def __init__(self, name, directory, cleanup, whole_run=None):
        self.name = name
        self.directory = directory
        self.cleanup = cleanup
        self.whole_run = whole_run or self
        self.kept = {}
        directory.mkdir()

    def broker(self, settings=None, directory=None):
        """Returns a new broker, which has not started yet."""
        broker = BROKERS[self.name](directory or self.directory / "broker", settings)
        self.cleanup.callback(broker.stop)
        return broker

    def cluster(self):
        """Returns a new cluster of three brokers, which has not started yet."""
        cluster = Cluster(self.name, self.directory)
        self.cleanup.callback(cluster.stop)
        return cluster

    def shared(self, make):
        """Calls `make` once for each kind of broker, with a trial that lasts for the whole run, and returns its result."""
        kept = self.whole_run.kept
        if make not in kept:
            kept[make] = make(self.whole_run)
        return kept[make]
