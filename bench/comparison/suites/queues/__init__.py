"""Share groups: how fast they drain a backlog, and how well they hand out slow jobs.

    flat_out, working, limited_disk   1, 10 and 100 members drain one partition
    twenty_jobs, twenty_jobs_on_3     four workers with librdkafka or Spring run twenty jobs of a second; then a busy one is killed
    unequal_jobs, unequal_jobs_in_8   20 workers, of which five are killed, run 10,000 jobs from one partition or from eight

Members accept records of 100 bytes as fast as they can ("flat out"), or work for 1 ms on each. The Java rows use Kafka's own load
test, and are the fairer comparison: it lowers fetch.max.bytes to 1 MiB, and Kafka's cost grows with that setting. The other rows
use `sapwood bench queue`, with the consumer's default of 50 MiB.

All brokers run with their defaults. RabbitMQ comes from Debian's packages, and runs only the unequal jobs, from one quorum queue.
A backlog needs 4 GB of disk space, and `limited_disk` requires root.
"""

from . import backlogs, jobs

BROKERS = ["sapwood", "kafka", "rabbitmq"]


def without_rabbitmq(part):
    return lambda trial: {} if trial.name == "rabbitmq" else part(trial)


PARTS = {
    "flat_out": without_rabbitmq(lambda trial: backlogs.flat_out(trial.broker().start())),
    "working": without_rabbitmq(lambda trial: backlogs.working(trial.broker().start())),
    "limited_disk": without_rabbitmq(backlogs.limited_disk),
    "twenty_jobs": without_rabbitmq(lambda trial: jobs.twenty(trial.broker().start(), "1 broker")),
    "twenty_jobs_on_3": without_rabbitmq(lambda trial: jobs.twenty(trial.cluster().start(), "3 brokers")),
    "unequal_jobs": lambda trial: jobs.unequal(trial, 1),
    "unequal_jobs_in_8": lambda trial: jobs.unequal(trial, 8),
}
BRIEF_PARTS = ["flat_out", "working", "limited_disk", "twenty_jobs", "unequal_jobs"]
