"""The brokers under test."""

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import time
import urllib.request

from . import programs, wire
from .machine import free_port
from .options import given
from .programs import java, run

TICKS = os.sysconf("SC_CLK_TCK")
# Any 16 bytes in base64 will do. Only Kafka's format tool needs a cluster id.
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qk"


class Broker:
    """A broker process, which is also a controller. `settings` and `wrapper` may change until it starts.

    With the topic settings `sync`, acknowledgements wait for the disk; with `nosync`, they do not. `voters` has the
    controller ports of a cluster, in which this broker has the id `number`. By default, the broker is alone.
    """

    sync = {}
    nosync = {}
    reads = True

    def __init__(self, directory, settings=None, number=1, voters=None):
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.directory = directory
        self.is_alone = voters is None
        self.process = None
        self.wrapper = []
        self.command = None
        directory.mkdir(exist_ok=True)
        controller = free_port() if self.is_alone else voters[number - 1]
        self.settings = {
            "process.roles": "broker,controller",
            "node.id": number,
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"PLAINTEXT://{self.address}",
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "log.dirs": directory / "data",
            # Kafka's default of 50 overflows quickly, and a dropped connection attempt is only retried after a second.
            "socket.listen.backlog.size": 4096,
        }
        if self.is_alone:
            self.settings |= {
                "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}",
                "offsets.topic.replication.factor": 1,
                "transaction.state.log.replication.factor": 1,
                "transaction.state.log.min.isr": 1,
            }
        else:
            self.settings["controller.quorum.voters"] = ",".join(f"{id}@127.0.0.1:{port}" for id, port in enumerate(voters, 1))
        self.settings |= settings or {}

    def start(self):
        """Starts the broker, and waits until it responds."""
        self.begin(self.await_answer)
        return self

    def begin(self, wait):
        """Starts the broker, and returns the seconds until `wait` has returned."""
        self.command = self.command or [*self.wrapper, *self.prepare()]
        started = time.monotonic()
        with (self.directory / "broker.log").open("ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        wait()
        return time.monotonic() - started

    def await_answer(self):
        end = time.monotonic() + 120
        while not self.serves():
            self.check_alive()
            if time.monotonic() > end:
                sys.exit(f"{self.name} does not respond:\n{self.said()}")
            time.sleep(0.1)

    def serves(self):
        return wire.serves(self.port)

    def await_leaders(self, count=0):
        """Waits until the broker responds and `count` partitions have a leader. Polls every millisecond."""
        while (known := wire.leaders(self.port)) is None or known < count:
            self.check_alive()
            time.sleep(0.001)

    def check_alive(self):
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has ended:\n{self.said()}")

    def said(self):
        return (self.directory / "broker.log").read_text()[-3000:]

    def properties(self):
        path = self.directory / "server.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in self.settings.items()))
        return path

    def cpu(self):
        """Returns the CPU time so far, in seconds."""
        return cpu_seconds(pathlib.Path(f"/proc/{self.process.pid}"))

    def threads(self, pattern):
        """Returns the directories in /proc of the threads whose names begin with this regular expression."""
        found = []
        for thread in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir():
            with contextlib.suppress(OSError):  # The thread has ended.
                if re.match(pattern, (thread / "comm").read_text()):
                    found.append(thread)
        return found

    def compiling(self):
        """Returns the CPU time of a JVM's compilers so far, in seconds."""
        return sum(map(cpu_seconds, self.threads("C[12] Compiler")))

    def resident(self, field="VmRSS"):
        """Returns the resident memory, or another field of the process's status, in bytes."""
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(rf"{field}:\s+(\d+)", status)[1]) * 1024

    def size(self):
        """Returns the size of the packaged binary, or None if the broker is not a single file."""
        return None

    def create(self, topic, settings, partitions=1):
        wire.create_topic(self.port, topic, settings, partitions)

    def delete(self, topic):
        wire.delete_topic(self.port, topic)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        if self.process is None or self.process.poll() is not None:
            return
        self.process.terminate()
        try:
            self.process.wait(60)
        except subprocess.TimeoutExpired:
            self.kill()


def cpu_seconds(task):
    fields = (task / "stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


class Sapwood(Broker):
    name = "sapwood"
    nosync = {"write.caching": "true"}

    def program(self):
        return programs.sapwood()

    def prepare(self):
        return [self.program(), "server", "start", "--config", self.properties()]

    def metrics(self):
        """Returns the page /metrics of `http.listener`. An error status raises an exception."""
        # Ignore the proxies of the environment.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.settings['http.listener']}/metrics") as response:
            return response.read()

    def size(self):
        stripped = self.directory / "stripped"
        run("strip", "--strip-unneeded", "-o", stripped, self.program())
        return stripped.stat().st_size


class Earlier(Sapwood):
    """Another Sapwood binary to compare with."""

    name = "earlier"

    def program(self):
        return given.earlier


class Kafka(Broker):
    name = "kafka"
    sync = {"flush.messages": "1"}

    def prepare(self):
        if self.is_alone:
            self.settings |= {"share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.min.isr": 1}
        file = self.properties()
        run(*java("kafka.tools.StorageTool", "format", *(["--standalone"] if self.is_alone else []), "-t", CLUSTER_ID, "-c", file))
        # The heap settings of Kafka's own start script.
        heap = ["-Xmx1G", "-Xms1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
        # A compiler thread that ends would take its CPU time out of `compiling`.
        return java(*heap, "-XX:-UseDynamicNumberOfCompilerThreads", "kafka.Kafka", file)


class Null(Broker):
    name = "null"
    reads = False

    def prepare(self):
        return [programs.null_broker(), str(self.port), self.directory / "batches"]

    def create(self, topic, settings, partitions=1):
        pass

    def delete(self, topic):
        os.truncate(self.directory / "batches", 0)


class RabbitMq(Broker):
    """One node of RabbitMQ, with its defaults. It has its own port mapper, which Erlang would otherwise leave behind as a daemon."""

    name = "rabbitmq"
    mapper = None

    def start(self):
        erlang, mapper_port = programs.rabbitmq() / "erlang", str(free_port())
        self.mapper = subprocess.Popen([erlang / "bin" / "epmd", "-address", "127.0.0.1", "-port", mapper_port])
        self.wrapper = ["env", f"PATH={erlang / 'bin'}:{os.environ['PATH']}", f"ERL_ROOTDIR={erlang}", f"ERL_EPMD_PORT={mapper_port}"]
        return super().start()

    def prepare(self):
        (self.directory / "rabbitmq.conf").write_text(f"listeners.tcp.1 = {self.address}\n")
        files = {"CONFIG_FILE": "rabbitmq.conf", "CONF_ENV_FILE": "env", "ENABLED_PLUGINS_FILE": "plugins", "MNESIA_BASE": "data"}
        settings = {key: self.directory / name for key, name in files.items()} | {
            "ADVANCED_CONFIG_FILE": self.directory / "advanced.config",
            "LOG_BASE": self.directory,
            "LOGS": "-",
            "NODENAME": "bench@localhost",
            "DIST_PORT": free_port(),
            "SERVER_ADDITIONAL_ERL_ARGS": "-start_epmd false -noinput -kernel inet_dist_use_interface {127,0,0,1}",
            # The script then replaces itself with Erlang, so that signals reach the broker.
            "ALLOW_INPUT": "true",
        }
        variables = [f"RABBITMQ_{key}={value}" for key, value in settings.items()]
        return [f"HOME={self.directory}", *variables, programs.rabbitmq_home() / "sbin" / "rabbitmq-server"]

    def serves(self):
        with contextlib.suppress(ConnectionError), wire.connect(self.port):
            return True
        return False

    def stop(self):
        super().stop()
        if self.mapper:
            self.mapper.kill()
            self.mapper.wait()


BROKERS = {kind.name: kind for kind in (Sapwood, Earlier, Kafka, Null, RabbitMq)}
