"""The time of Sapwood's commands and of Kafka's tools, from exec to exit.

Both talk to a Sapwood broker with 100 topics of 3 partitions.
"""

import time

from ..brokers import Earlier, Sapwood
from ..loads import command
from ..options import scaled
from ..programs import java, run

BROKERS = ["sapwood", "kafka"]
ROUNDS = 10
COMMANDS = ["topic list", "topic describe topic-0", "group list"]
# Kafka's scripts, each with its Java class.
SCRIPTS = {"kafka-topics.sh --list": "TopicCommand", "kafka-topics.sh --describe": "TopicCommand", "kafka-get-offsets.sh": "GetOffsetShell"}
# The quickest start of a JVM.
JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto"]


def command_lines(trial):
    """Starts a broker, and returns the command lines by their labels."""
    broker = (Earlier if trial.name == "earlier" else Sapwood)(trial.directory / "broker")
    trial.cleanup.callback(broker.stop)
    broker.start()
    run(*command(broker, "topic", "create", *(f"topic-{number}" for number in range(scaled(100, 3))), "-p", 3))
    run(broker.program(), "install-shims", trial.directory / "bin")
    lines = {}
    if trial.name != "kafka":
        lines = {f"sapwood {words}": [broker.program(), *words.split(), "-b", broker.address] for words in COMMANDS}
    for label, java_class in SCRIPTS.items():
        script, *flags = label.split()
        program = java(*JVM, f"org.apache.kafka.tools.{java_class}") if trial.name == "kafka" else [trial.directory / "bin" / script]
        lines[label] = [*program, "--bootstrap-server", broker.address, *flags]
    return lines


def milliseconds(line):
    start = time.perf_counter()
    run(*line, timeout=60)
    return (time.perf_counter() - start) * 1e3


def times(trial):
    return {f"`{label}`, ms": milliseconds(line) for label, line in trial.shared(command_lines).items()}


PARTS = {"times": times}
