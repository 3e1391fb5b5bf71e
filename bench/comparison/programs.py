"""The programs that the suites run. Each is built or installed in cargo's target directory when it is first needed."""

import contextlib
import functools
import importlib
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
# The release that produced bench/results. Record the suites again when you change it.
CLIENT = "confluent-kafka==2.16.2"
PIKA = "pika==1.5.2"
SPRING = "4.2.1"
PYTHON = TARGET / "bench" / "python"


def run(*command, success_text=None, **options):
    """Runs a command that must succeed, and returns its output. Prints the output only if the command fails.

    If the output contains `success_text`, the command has succeeded whatever its exit code.
    """
    done = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    reports_success = success_text is not None and success_text in done.stdout
    if done.returncode != 0 and not reports_success:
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
    run("cargo", "build", "--release", "--locked", "--no-default-features", "--package", package, f"--{kind}", name, cwd=ROOT)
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
        names += [("org.apache.logging.log4j", name, "2.26.1") for name in ("log4j-slf4j-impl", "log4j-core")]
        download_jars(jars, names)
    return jars


def download_jars(jars, names):
    """Downloads these artifacts and their dependencies into a directory."""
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


def java(*words):
    """Returns the command line of a JVM that has Kafka's jars."""
    return ["java", "-cp", f"{kafka_jars()}/*", *words]


def install_python(module, package):
    """Makes a module available to this process. Installs its package in cargo's target directory if necessary."""
    if not (PYTHON / module).exists():
        run(sys.executable, "-m", "pip", "install", "--quiet", "--target", PYTHON, package)
        importlib.invalidate_caches()
    if str(PYTHON) not in sys.path:
        sys.path.insert(0, str(PYTHON))


def confluent_kafka():
    """Imports librdkafka's Python binding."""
    install_python("confluent_kafka", CLIENT)
    import confluent_kafka
    import confluent_kafka.admin

    return confluent_kafka


def pika():
    """Imports RabbitMQ's Python client."""
    install_python("pika", PIKA)
    import pika

    return pika


@functools.cache
def job_worker(client):
    """Returns the command line of the tests' job worker with `Spring`, or with a Python client that this process has imported."""
    peers, jars = ROOT / "tests" / "peers", TARGET / "bench" / f"spring-{SPRING}"
    if client != "Spring":
        return ["env", f"PYTHONPATH={PYTHON}", sys.executable, peers / "python" / "job_worker.py"]
    if not any(jars.glob("spring-kafka-*.jar")):
        download_jars(jars, [("org.springframework.kafka", "spring-kafka", SPRING), ("org.slf4j", "slf4j-simple", "1.7.36")])
    run("javac", "-cp", f"{jars}/*", "-d", jars, peers / "spring" / "JobWorker.java")
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{jars}:{jars}/*", "JobWorker"]


def rabbitmq():
    """Unpacks Debian's RabbitMQ and Erlang, which starts no service, and returns their `usr/lib`."""
    root = TARGET / "bench" / "rabbitmq"
    if not (root / "usr" / "lib" / "rabbitmq").exists():
        root.mkdir(parents=True, exist_ok=True)
        parts = "base asn1 crypto eldap inets mnesia os-mon parsetools public-key runtime-tools ssl syntax-tools tools xmerl".split()
        # When run as root, apt would download as a user that cannot write to this directory.
        download = ["apt-get", "download", "-o", "APT::Sandbox::User=root", "rabbitmq-server", *(f"erlang-{part}" for part in parts)]
        if subprocess.run(download, cwd=root, capture_output=True).returncode != 0:
            run("apt-get", "update")  # A new machine has no package lists yet.
            run(*download, cwd=root)
        for package in sorted(root.glob("*.deb")):
            run("dpkg", "-x", package, root)
        # Erlang's start script has its installed path built in.
        script = root / "usr" / "lib" / "erlang" / "bin" / "erl"
        script.write_text(script.read_text().replace("=/usr/lib/erlang", '="$ERL_ROOTDIR"'))
    return root / "usr" / "lib"


def rabbitmq_home():
    """Returns the directory of RabbitMQ's release, whose name ends with the version."""
    return next(rabbitmq().glob("rabbitmq/lib/rabbitmq_server-*"))
