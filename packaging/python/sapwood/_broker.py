"""Runs `sapwood dev` as a child process."""

from __future__ import annotations

import json
import os
import selectors
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping

from ._binary import find_binary

START_TIMEOUT_SECONDS = 60
STOP_TIMEOUT_SECONDS = 60
# The time for which a stopping broker may wait for the members of share groups.
DRAIN_SECONDS = 0.5


class StartError(RuntimeError):
    """The broker did not start. The message has its explanation."""


class Broker:
    """An empty broker with a schema registry, on free ports of 127.0.0.1. It serves once the constructor has returned.

    `config` has keys of Kafka's server.properties. Stop the broker with `stop`, or use it in a `with` statement. If this
    process is killed instead, the broker stops by itself. Either way, it removes its data.
    """

    bootstrap_servers: str
    """The address for Kafka clients, as HOST:PORT."""
    schema_registry_url: str | None
    """The address of the schema registry, unless `config` turns it off."""
    console_url: str | None
    """The address of the web console and the metrics, unless `config` turns them off."""

    def __init__(self, config: Mapping[str, object] | None = None) -> None:
        command = [find_binary(), "dev", "--ephemeral", "--port=0", "--output=json", "--exit-with-parent", "--log-format=text"]
        for key, value in (config or {}).items():
            command.append(f"--override={key}={_property_text(value)}")
        self._data_dir: str | None = None
        # Unlike a pipe, a file never blocks the broker. It has no name, so it cannot be left behind.
        self._log = tempfile.TemporaryFile()
        # In a session of its own, the broker survives a SIGKILL to the runner's process group, and can still clean up.
        self._process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=self._log,
            env=_environment(),
            start_new_session=True,
        )
        try:
            line = self._read_line()
        except BaseException:
            self.stop()
            raise
        if not line:
            log = self._terminate()
            raise StartError(log.strip() or f"sapwood did not start; its exit status is {self._process.returncode}")
        addresses = json.loads(line)
        self._data_dir = addresses["data_dir"]
        self.bootstrap_servers = addresses["bootstrap_servers"]
        self.schema_registry_url = addresses["schema_registry_url"]
        self.console_url = addresses["console_url"]

    def stop(self) -> None:
        """Stops the broker, and writes its warnings to standard error. Does nothing the second time."""
        if self._log.closed:
            return
        log = self._terminate()
        if self._process.returncode != 0 and self._data_dir is not None:
            log += f"sapwood has crashed or was killed; its exit status is {self._process.returncode}\n"
            shutil.rmtree(self._data_dir, ignore_errors=True)
        if sys.stderr is not None:
            sys.stderr.write(log)

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _read_line(self) -> bytes:
        """Returns the line with the addresses, or nothing if the broker has exited or takes too long."""
        output = self._process.stdout
        assert output is not None
        with output, selectors.DefaultSelector() as selector:
            selector.register(output, selectors.EVENT_READ)
            if not selector.select(START_TIMEOUT_SECONDS):
                return b""
            return output.readline()

    def _terminate(self) -> str:
        """Ends the process, and returns its log."""
        # The second signal ends the wait for share groups, whose members a test may have left open.
        for timeout in (DRAIN_SECONDS, STOP_TIMEOUT_SECONDS):
            self._process.terminate()
            try:
                self._process.wait(timeout)
            except subprocess.TimeoutExpired:
                continue
        self._process.kill()
        self._process.wait()
        with self._log:
            self._log.seek(0)
            return self._log.read().decode(errors="replace")


def _property_text(value: object) -> str:
    """Returns a value as server.properties would have it."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, (list, tuple)):
        return ",".join(map(_property_text, value))
    return str(value)


def _environment() -> dict[str, str]:
    """Returns this process' environment, without the variables that would configure a broker.

    An application's own variables, such as KAFKA_BOOTSTRAP_SERVERS, often have the same prefixes.
    """
    environment = {}
    for name, value in os.environ.items():
        if name == "SAPWOOD_LOG" or not name.startswith(("KAFKA_", "SAPWOOD_")):
            environment[name] = value
    return environment
