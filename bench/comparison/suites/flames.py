"""Flame graphs of Sapwood under W1 to W5, which are written to target/bench/flames/.

Requires Linux perf and the permission to use it. The graphs are drawn by inferno, which the suite installs.
"""

import functools
import signal
import subprocess
import time

from ..programs import TARGET, background, run
from .throughput import WORKLOADS, warm_broker

BROKERS = ["sapwood"]
ROUNDS = 1
INFERNO = "0.12.8"
# Samples per second and thread: enough to show 1% of a second, but too few to distort the profile.
FREQUENCY = 499


def inferno():
    tools = TARGET / "bench" / "inferno" / "bin"
    if not (tools / "inferno-flamegraph").exists():
        run("cargo", "install", "--quiet", "--locked", "--root", tools.parent, "--version", INFERNO, "inferno")
    return tools


def draw(tools, data, title, picture):
    """Converts perf's samples to a flame graph."""
    script = subprocess.run(["perf", "script", "--no-inline", "-i", data], capture_output=True, text=True, check=True).stdout
    folded = subprocess.run([tools / "inferno-collapse-perf"], input=script, capture_output=True, text=True, check=True).stdout
    words = ["--title", title, "--minwidth", "0.3", "--hash"]
    drawn = subprocess.run([tools / "inferno-flamegraph", *words], input=folded, capture_output=True, text=True, check=True).stdout
    picture.write_text(drawn)


def profile(name, trial):
    tools = inferno()
    broker = trial.shared(warm_broker)
    data = trial.directory / "perf.data"
    with background("perf", "record", "-q", "-F", FREQUENCY, "--call-graph", "dwarf,8192", "-p", broker.process.pid, "-o", data) as perf:
        time.sleep(2)  # perf takes a moment to attach.
        figures = WORKLOADS[name](broker)
        perf.send_signal(signal.SIGINT)
        perf.wait()
    picture = TARGET / "bench" / "flames" / f"{trial.name}-{name}.svg"
    picture.parent.mkdir(parents=True, exist_ok=True)
    draw(tools, data, f"{trial.name}, {name}", picture)
    print(f"wrote {picture}")
    return figures


PARTS = {name: functools.partial(profile, name) for name in WORKLOADS}
BRIEF_PARTS = ["W3"]
