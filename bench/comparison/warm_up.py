"""Warms a broker up. Kafka's JVM compiles its hot code while it runs, and is several times as slow until it is done."""

import time

from .options import given

# A JVM is warm once its compilers use less than this share of its CPU time.
COMPILING_SHARE_MAX = 0.1
SECONDS_MAX = 600
# The names of the brokers that were still compiling at that limit. The report lists them.
still_cold = set()


def warm_up(broker, load):
    """Repeats `load` until the broker or cluster hardly compiles any more. Sapwood, and a brief run, get it once."""
    end = time.monotonic() + SECONDS_MAX
    while True:
        cpu = broker.cpu()
        before = broker.compiling()
        load()
        compiling = broker.compiling() - before
        if compiling == 0:
            return
        share = compiling / max(broker.cpu() - cpu, compiling)
        print(f"warm-up: {broker.name} spent {share:.0%} of its CPU time compiling", flush=True)
        if share < COMPILING_SHARE_MAX or given.brief:
            return
        if time.monotonic() > end:
            still_cold.add(broker.name)
            return
