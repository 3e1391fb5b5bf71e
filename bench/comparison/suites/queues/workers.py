"""A queue of jobs that sleep, and the processes that run them. `tests/peers/python/job_worker.py` describes the workers."""

import collections
import select
import subprocess
import sys
import time

from ...loads import command, new_name
from ...programs import confluent_kafka, job_worker, pika, run

Job = collections.namedtuple("Job", "name length_ms")
Event = collections.namedtuple("Event", "time pid job")
# The time limit for the start of the workers.
START_SECONDS = 120


class ShareQueue:
    """A topic, and a share group of the same name."""

    def __init__(self, broker, partitions):
        self.name, self.address, self.partitions = new_name(), broker.address, partitions
        broker.create(self.name, {}, partitions)
        run(*command(broker, "group", "config", "set", self.name, "share.auto.offset.reset=earliest"))
        self.producer = confluent_kafka().Producer({"bootstrap.servers": self.address, "enable.idempotence": True, "log_level": 2})

    def write(self, jobs):
        """Spreads the jobs over the partitions, in the producer's default batches."""
        for number, job in enumerate(jobs):
            self.producer.produce(self.name, f"{job.name} {job.length_ms}", partition=number % self.partitions)
        self.producer.flush()


class QuorumQueue:
    """A quorum queue of RabbitMQ."""

    def __init__(self, broker):
        self.name, self.address = new_name(), f"amqp://{broker.address}"

    def write(self, jobs):
        """Waits until the broker confirms each job."""
        with pika().BlockingConnection(pika().URLParameters(self.address)) as connection:
            channel = connection.channel()
            channel.queue_declare(self.name, durable=True, arguments={"x-queue-type": "quorum"})
            channel.confirm_delivery()
            for job in jobs:
                channel.basic_publish("", self.name, f"{job.name} {job.length_ms}", pika().BasicProperties(delivery_mode=2))


class Workers:
    """Processes with one worker each, which connect at the time `started`. `began` and `ended` list their runs so far."""

    def __init__(self, cleanup, client, queue, count):
        self.began, self.ended = [], []
        line = [*job_worker(client), queue.address, "1", queue.name]
        start = lambda: cleanup.enter_context(subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        self.processes = [start() for _ in range(count)]
        cleanup.callback(self.stop)
        if any(process.stdout.readline() != b"ready\n" for process in self.processes):
            sys.exit(f"a worker with {client} has not started")
        self.started = time.time()
        for process in self.processes:
            process.stdin.close()

    def until(self, is_met, seconds):
        """Records what the workers print until a condition is met. Returns False if that takes longer than `seconds`."""
        end = time.monotonic() + seconds
        while not is_met():
            if time.monotonic() > end:
                return False
            time.sleep(0.01)
            for output in select.select([process.stdout for process in self.processes], [], [], 0)[0]:
                self.record(output.read(1 << 16).decode() or sys.exit("a worker has ended"))
        return True

    def record(self, lines):
        for event, time_ms, _, worker, job in map(str.split, lines.splitlines()):
            getattr(self, event).append(Event(int(time_ms) / 1000, int(worker.split("-")[0]), job))

    def gather(self, queue):
        """Writes short jobs until each worker has run one, and waits until all are idle."""
        written = 0
        while len({event.pid for event in self.ended}) < len(self.processes):
            queue.write(Job(f"warm-{written + number}", 100) for number in range(8))
            written += 8
            if not self.until(lambda: len(self.ended) >= written, self.started + START_SECONDS - time.time()):
                sys.exit("not every worker gets jobs")

    def kill(self, pid):
        """Kills a worker with SIGKILL."""
        process = next(process for process in self.processes if process.pid == pid)
        self.processes.remove(process)
        process.kill()
        self.record(process.stdout.readall().decode())

    def stop(self):
        for process in self.processes:
            process.kill()
