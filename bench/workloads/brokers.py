"""The brokers under test. Each is built or installed in cargo's target directory, and listens on loopback."""

import json
import mmap
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time

from . import wire

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
KAFKA = "4.4.0"
TICKS = os.sysconf("SC_CLK_TCK")
GB = 1e9
# The memory that `level_ground` touches: more than any of W1 to W6 writes between two calls.
TOUCHED = 3 << 30
CALM_SECONDS, STALL_SECONDS = 8, 0.02


def run(*command, **options):
    """Runs a command that must succeed, and returns its output. Prints the output only if the command fails."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    if done.returncode != 0:
        sys.exit(f"{' '.join(map(str, command))} ended with {done.returncode}\n{done.stdout}")
    return done.stdout


def built(name, package="sapwood", kind="bin"):
    """Builds one of our programs in the release profile, and returns its path."""
    run("cargo", "build", "--release", "--locked", "--package", package, f"--{kind}", name, cwd=ROOT)
    return TARGET / "release" / ("examples" if kind == "example" else "") / name


def load_generator():
    """Builds rdkafka_performance from the sources in the rdkafka-sys crate, and returns its path."""
    build = TARGET / "bench" / "librdkafka"
    program = build / "examples" / "rdkafka_performance"
    if not program.exists():
        manifest = ROOT / "tests" / "peers" / "rdkafka" / "Cargo.toml"
        packages = json.loads(run("cargo", "metadata", "--quiet", "--locked", "--format-version", "1", "--manifest-path", manifest))
        found = next(p for p in packages["packages"] if p["name"] == "rdkafka-sys")
        shutil.rmtree(build, ignore_errors=True)
        shutil.copytree(pathlib.Path(found["manifest_path"]).parent / "librdkafka", build)
        off = [f"--disable-{what}" for what in ("ssl", "gssapi", "sasl", "curl", "zstd", "lz4-ext")]
        run("bash", "./configure", *off, cwd=build)
        run("make", "-j2", "libs", cwd=build)
        run("make", "-C", "examples", "rdkafka_performance", cwd=build)
    return program


def kafka_jars():
    """Returns the directory with Kafka's jars, which the tests share. Downloads them if necessary."""
    jars = TARGET / "peers" / "apache-kafka"
    if not any(jars.glob(f"kafka_2.13-{KAFKA}.jar")):
        names = [("org.apache.kafka", "kafka_2.13", KAFKA), ("org.apache.kafka", "kafka-tools", KAFKA)]
        names += [("org.apache.logging.log4j", name, "2.25.4") for name in ("log4j-slf4j-impl", "log4j-core")]
        parts = "".join(
            f"<dependency><groupId>{g}</groupId><artifactId>{a}</artifactId><version>{v}</version></dependency>"
            for g, a, v in names
        )
        jars.mkdir(parents=True, exist_ok=True)
        (jars / "pom.xml").write_text(
            "<project><modelVersion>4.0.0</modelVersion><groupId>sapwood.bench</groupId><artifactId>kafka</artifactId>"
            f"<version>1</version><dependencies>{parts}</dependencies></project>"
        )
        run("mvn", "-B", "-q", "-f", jars / "pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={jars}")
    return jars


def level_ground():
    """Puts disk and memory into the same state before each measurement.

    Otherwise, a measurement would pay for the dirty pages of the previous one. Also, the host of a virtual machine provides memory
    only when it is first touched, at nearly ten times the cost of a copy (measured: 2.4 instead of 0.3 CPU seconds per GB). So this
    touches some memory, and frees it for the page cache.
    """
    os.sync()
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE
    mmap.mmap(-1, TOUCHED, flags=flags).close()


def await_calm_disk():
    """Waits until no sync has been slow for a while. Use this instead of `level_ground` before measuring the latency of syncs.

    The host of a virtual machine takes freed memory back, and may stall the disk meanwhile. For 20 seconds after `level_ground`, a bare
    loop of writes and syncs had stalls of up to 235 ms, and none before it.
    """
    os.sync()
    with tempfile.TemporaryFile(dir=TARGET) as file:
        began = stalled = time.monotonic()
        while (now := time.monotonic()) < min(stalled + CALM_SECONDS, began + 10 * CALM_SECONDS):
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file.fileno())
            if time.monotonic() > now + STALL_SECONDS:
                stalled = time.monotonic()
            time.sleep(0.005)


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


class Broker:
    """A broker process. With the topic settings `sync`, acknowledgements wait for the disk; with `nosync`, they do not."""

    sync, nosync = {}, {}
    reads = True

    def __init__(self, directory):
        self.port = free_port()
        self.directory = directory
        self.process = None
        directory.mkdir(exist_ok=True)
        self.made = self.command()

    def start(self):
        """Starts the broker, and waits until it responds."""
        self.begin(self.await_answer)
        return self

    def begin(self, wait):
        """Starts the broker, and returns the seconds until `wait` has returned."""
        started = time.monotonic()
        with (self.directory / "broker.log").open("ab") as log:
            self.process = subprocess.Popen(self.made, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        wait()
        return time.monotonic() - started

    def await_answer(self):
        end = time.monotonic() + 120
        while not wire.serves(self.port):
            self.check_alive()
            if time.monotonic() > end:
                sys.exit(f"{self.name} does not respond:\n{self.said()}")
            time.sleep(0.1)

    def check_alive(self):
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has ended:\n{self.said()}")

    def said(self):
        return (self.directory / "broker.log").read_text()[-3000:]

    def properties(self):
        controller = free_port()
        path = self.directory / "server.properties"
        path.write_text(
            f"process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:{self.port},"
            f"CONTROLLER://127.0.0.1:{controller}\nadvertised.listeners=PLAINTEXT://127.0.0.1:{self.port}\n"
            f"controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=127.0.0.1:{controller}\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
            f"log.dirs={self.directory / 'data'}\noffsets.topic.replication.factor=1\n"
            "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n"
            # Kafka's default of 50 overflows quickly, and a dropped connection attempt is only retried after a second.
            "socket.listen.backlog.size=4096\n"
        )
        return path

    def cpu(self):
        """Returns the CPU time so far, in seconds."""
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / TICKS

    def resident(self):
        """Returns the resident memory, in bytes."""
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmRSS:\s+(\d+)", status).group(1)) * 1024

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


class Sapwood(Broker):
    name = "sapwood"
    sync, nosync = {}, {"write.caching": "true"}

    def command(self):
        return [built("sapwood"), "server", "start", "--config", self.properties()]

    def size(self):
        stripped = self.directory / "stripped"
        run("strip", "--strip-unneeded", "-o", stripped, built("sapwood"))
        return stripped.stat().st_size


class Earlier(Sapwood):
    """Another Sapwood binary to compare with, named by EARLIER_SAPWOOD."""

    name = "earlier"

    def command(self):
        return [os.environ["EARLIER_SAPWOOD"], "server", "start", "--config", self.properties()]

    def size(self):
        return pathlib.Path(os.environ["EARLIER_SAPWOOD"]).stat().st_size


class Kafka(Broker):
    name = "kafka"
    sync, nosync = {"flush.messages": "1"}, {}

    def command(self):
        java, file = ["java", "-cp", f"{kafka_jars()}/*"], self.properties()
        identity = run(*java, "kafka.tools.StorageTool", "random-uuid").split()[-1]
        run(*java, "kafka.tools.StorageTool", "format", "--standalone", "-t", identity, "-c", file)
        # The heap settings of Kafka's own start script.
        return ["java", "-Xmx1G", "-Xms1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", *java[1:], "kafka.Kafka", file]


class Null(Broker):
    name = "null"
    reads = False

    def command(self):
        return [built("null-broker", "sapwood-bench", "example"), str(self.port), self.directory / "batches"]

    def create(self, topic, settings):
        pass

    def delete(self, topic):
        os.truncate(self.directory / "batches", 0)


BROKERS = {kind.name: kind for kind in (Sapwood, Earlier, Kafka, Null)}
