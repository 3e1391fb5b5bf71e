"""A distant object store: as much of S3 as a broker needs, with a delay and a limited bandwidth.

Objects are files in memory, and the kernel sends them, so the store leaves the processors to the broker. It checks no signatures.
"""

import collections
import concurrent.futures
import contextlib
import http.client
import http.server
import os
import tempfile
import threading
import time
import urllib.parse

from .options import fixed

BUCKET = "bench"
DELAY_SECONDS = 0.1
# In bytes per second: all requests together, and a single one.
BANDWIDTH, REQUEST_BANDWIDTH = 250e6, 100e6
SLICE = 512 << 10
# A link that is late, because its thread has waited for a processor, may make up for this much time.
SLACK_SECONDS = 0.02

Transfer = collections.namedtuple("Transfer", "method key size began ended")


def yield_processors():
    """Lets this thread, and the programs that it starts, run only on idle processors. They stand for other machines."""
    # A brief run only tests the suite. On a busy machine, its consumers would starve until their sessions expire.
    policy = fixed(os.SCHED_IDLE, os.SCHED_OTHER)
    os.sched_setscheduler(0, policy, os.sched_param(0))


class Link:
    """Spaces transfers so that they stay within a bandwidth."""

    def __init__(self, bandwidth):
        self.bandwidth = bandwidth
        self.free_at = time.monotonic()
        self.lock = threading.Lock()

    def reserve(self, size):
        """Returns the time at which this many more bytes have passed."""
        with self.lock:
            self.free_at = max(self.free_at, time.monotonic() - SLACK_SECONDS) + size / self.bandwidth
            return self.free_at


class Store(http.server.ThreadingHTTPServer):
    """Serves one bucket until `cleanup` unwinds. `transfers` has the PUTs and GETs that have ended."""

    request_queue_size = 1024

    def __init__(self, cleanup):
        super().__init__(("127.0.0.1", 0), Request)
        self.objects = {}
        self.transfers = []
        self.link = Link(BANDWIDTH)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        cleanup.callback(self.server_close)
        cleanup.callback(self.shutdown)

    def settings(self):
        """Returns the settings with which a broker uses this store."""
        return {
            "remote.store.url": f"s3://{BUCKET}",
            "remote.store.endpoint": f"http://127.0.0.1:{self.server_port}",
            "remote.store.region": "us-east-1",
            "remote.store.access.key": "bench",
            "remote.store.secret.key": "bench",
        }

    def sizes(self, prefix):
        return {key: size_of(file) for key, file in self.objects.copy().items() if key.startswith(prefix)}

    def ended(self, method, prefix, since=0):
        return [one for one in self.transfers if one.method == method and one.key.startswith(prefix) and one.began >= since]

    def own_rate(self, prefix, chunk_bytes, readers):
        """Reads objects with parallel ranged GETs, and returns the bytes per second."""

        def get(key, start, end):
            with contextlib.closing(http.client.HTTPConnection(*self.server_address)) as connection:
                connection.request("GET", f"/{BUCKET}/{key}", headers={"Range": f"bytes={start}-{end - 1}"})
                response, buffer = connection.getresponse(), bytearray(SLICE)
                return sum(iter(lambda: response.readinto(buffer), 0))

        sizes = self.sizes(prefix).items()
        ranges = [(key, start, min(start + chunk_bytes, size)) for key, size in sizes for start in range(0, size, chunk_bytes)]
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(readers) as pool:
            return sum(pool.map(get, *zip(*ranges))) / (time.monotonic() - began)


def size_of(file):
    return os.fstat(file.fileno()).st_size


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        yield_processors()
        with contextlib.suppress(ConnectionError):  # The broker has stopped.
            super().handle()

    def log_message(self, *_):
        pass

    def arrive(self):
        """Waits for the delay. Returns the key, the query, and the time before the wait."""
        began, url = time.monotonic(), urllib.parse.urlsplit(self.path)
        time.sleep(DELAY_SECONDS)
        return urllib.parse.unquote(url.path)[len(BUCKET) + 2 :], dict(urllib.parse.parse_qsl(url.query)), began

    def slices(self, start, end):
        """Yields the position and the size of each slice, when the bandwidth allows it."""
        own = Link(REQUEST_BANDWIDTH)
        for position in range(start, end, SLICE):
            size = min(SLICE, end - position)
            due = max(own.reserve(size), self.server.link.reserve(size))
            time.sleep(max(due - time.monotonic(), 0))
            yield position, size

    def respond(self, status, size=0, headers=None):
        self.send_response(status)
        for name, value in ({"Content-Length": size, "ETag": '"0"', "Last-Modified": self.date_time_string()} | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()

    def do_PUT(self):
        key, _, began = self.arrive()
        # Some builds of Python lack `os.memfd_create`. So /dev/shm must have room for all objects: over 2 GB in `tiers`.
        file = tempfile.TemporaryFile(buffering=0, dir="/dev/shm")
        length = int(self.headers["Content-Length"])
        for _, size in self.slices(0, length):
            if file.write(self.rfile.read(size)) < size:
                raise ConnectionError
        self.server.objects[key] = file
        self.server.transfers.append(Transfer("PUT", key, length, began, time.monotonic()))
        self.respond(200)

    def do_DELETE(self):
        self.server.objects.pop(self.arrive()[0], None)
        self.respond(204)

    def do_GET(self):
        key, query, began = self.arrive()
        if "list-type" in query:
            return self.list(query.get("prefix", ""))
        if not (file := self.server.objects.get(key)):
            return self.respond(404)
        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        end = min(last + 1, size_of(file))
        if first >= end:
            return self.respond(416)
        self.respond(206, end - first, {"Content-Range": f"bytes {first}-{end - 1}/{size_of(file)}"})
        for position, size in self.slices(first, end):
            os.sendfile(self.connection.fileno(), file.fileno(), position, size)
        self.server.transfers.append(Transfer("GET", key, end - first, began, time.monotonic()))

    def list(self, prefix):
        entry = "<Contents><Key>{}</Key><Size>{}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
        entries = "".join(entry.format(key, size) for key, size in self.server.sizes(prefix).items())
        body = f"<ListBucketResult>{entries}</ListBucketResult>".encode()
        self.respond(200, len(body))
        self.wfile.write(body)
