"""Slow jobs, for workers that ask for one at a time. A time is missing from the figures if the jobs were not done within their limit."""

import contextlib
import heapq
import itertools
import random
import time

from ...options import fixed, scaled
from .workers import Job, QuorumQueue, ShareQueue, Workers

# Longer than a session timeout, after which Kafka assigns the partitions of a killed worker again.
LIMIT_SECONDS = 60
WORKERS = 20
# A worker is killed when each of these parts of the unequal jobs has ended. It is not replaced.
KILLS = [0.15, 0.3, 0.45, 0.6, 0.75]


def twenty(broker, setup):
    figures = {}
    for client, partitions in itertools.product(["librdkafka", "Spring"], fixed([1, 8], [1])):
        with contextlib.ExitStack() as cleanup:
            queue = ShareQueue(broker, partitions)
            workers = Workers(cleanup, client, queue, fixed(4, 2))
            workers.gather(queue)
            found = run_twenty(queue, workers) | kill_busy_worker(queue, workers)
        figures |= {f"{setup}, {partitions} p., {client}: {figure}": value for figure, value in found.items()}
    return figures


def run_twenty(queue, workers):
    jobs = [Job(f"job-{number}", fixed(1000, 10)) for number in range(20)]
    workers.began.clear()
    workers.ended.clear()
    started = time.time()
    queue.write(jobs)
    seconds = finish(workers, jobs, started, LIMIT_SECONDS)
    return {"runs of 20 jobs": len(workers.began)} | ({"s for 20 jobs": seconds} if seconds else {})


def kill_busy_worker(queue, workers):
    runs = lambda: [event for event in workers.began if event.job == "long"]
    queue.write([Job("long", 3_600_000)])
    if not workers.until(runs, LIMIT_SECONDS):
        return {}
    killed = time.time()
    workers.kill(runs()[0].pid)
    is_rerun = workers.until(lambda: len(runs()) > 1, LIMIT_SECONDS)
    return {"s from a kill to the next run": runs()[1].time - killed} if is_rerun else {}


def unequal(trial, partitions):
    """The jobs are written first. Their time begins when the workers connect."""
    broker, jobs = trial.broker().start(), unequal_jobs()
    client, queue = ("pika", QuorumQueue(broker)) if trial.name == "rabbitmq" else ("librdkafka", ShareQueue(broker, partitions))
    queue.write(jobs)
    cpu, ideal = broker.cpu(), ideal_seconds(jobs)
    workers = Workers(trial.cleanup, client, queue, WORKERS)
    left = lambda: workers.started + max(3 * ideal, LIMIT_SECONDS / 4) - time.time()
    for part in KILLS:
        if workers.until(lambda: len(workers.ended) >= part * len(jobs), left()):
            workers.kill(workers.processes[0].pid)
    seconds = finish(workers, jobs, workers.started, left())
    figures = ({"s": seconds} if seconds else {}) | {
        "ideal s": ideal,
        "runs": len(workers.began),
        "jobs done": len({event.job for event in workers.ended}),
        "s of the broker's CPU": broker.cpu() - cpu,
    }
    return {f"unequal jobs, {partitions} p.: {figure}": value for figure, value in figures.items()}


def unequal_jobs():
    """Returns jobs with log-normal lengths: the median is 20 ms, the mean 60 ms, and the longest takes five seconds."""
    lengths = random.Random(7)
    return [Job(str(number), min(round(20 * lengths.lognormvariate(0, 1.5)), 5000)) for number in range(scaled(10_000, 100))]


def ideal_seconds(jobs):
    """Returns the time with a broker that hands out the jobs in order and at once, if the kills lose no work."""
    free_at, kills = [0] * WORKERS, {int(part * len(jobs)) for part in KILLS}
    for number, job in enumerate(jobs):
        if number in kills:
            heapq.heappop(free_at)
        heapq.heapreplace(free_at, free_at[0] + job.length_ms)
    return max(free_at) / 1000


def finish(workers, jobs, started, limit_seconds):
    """Returns the seconds from `started` until each job has ended, or None."""
    is_done = lambda: len(workers.ended) >= len(jobs) and len({event.job for event in workers.ended}) == len(jobs)
    return max(event.time for event in workers.ended) - started if workers.until(is_done, limit_seconds) else None
