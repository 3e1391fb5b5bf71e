"""The programs that the suites run. Each is built or installed in cargo's target directory when it is first needed."""

import contextlib
import functools
import json
import os
import pathlib
import shutil
import subprocess
import sys

from .options import given

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
KAFKA = "4.4.0"
CLIENT = "confluent-kafka==2.16.1"


def run(*command, **options):
    """Runs a command that must succeed, and returns its output. Prints the output only if the command fails."""
    done = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    if done.returncode != 0:
        sys.exit(f"{' '.join(map(str, command))} ended with {done.returncode}\n{done.stdout}")
    return done.stdout


@contextlib.contextmanager
def background(*command):
    """Starts a command without output, and kills it at the end if it still runs."""
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


def sapwood():
    return given.program or built("sapwood", "bin", "sapwood")


def null_broker():
    return given.null_broker or built("sapwood-bench", "example", "null-broker")


@functools.cache
def built(package, kind, name):
    """Builds one of our programs in the release profile, and returns its path."""
    run("cargo", "build", "--release", "--locked", "--package", package, f"--{kind}", name, cwd=ROOT)
    return TARGET / "release" / ("examples" if kind == "example" else "") / name


def rdkafka_performance():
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


def java(*words):
    """Returns the command line of a JVM that has Kafka's jars."""
    return ["java", "-cp", f"{kafka_jars()}/*", *words]


def confluent_kafka():
    """Imports librdkafka's Python binding. Installs it in cargo's target directory if necessary."""
    place = TARGET / "bench" / "python"
    if not (place / "confluent_kafka").exists():
        run(sys.executable, "-m", "pip", "install", "--quiet", "--target", place, CLIENT)
    if str(place) not in sys.path:
        sys.path.insert(0, str(place))
    import confluent_kafka
    import confluent_kafka.admin

    return confluent_kafka
