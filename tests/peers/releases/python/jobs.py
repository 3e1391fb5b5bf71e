"""The main program for every Python client. tests/src/peers/releases/mod.rs describes the arguments. It runs on Python 3.6."""

import sys

NUMBERS = [str(number).encode() for number in range(100)]
PLAIN, SCRAM = sys.argv[1:3]


def run(**steps):
    for job in sys.argv[3:]:
        topic, step = job.split("/")
        steps[step](topic)
        print("ok", job, flush=True)
