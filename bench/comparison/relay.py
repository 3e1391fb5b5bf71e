"""A slow link: relays connections between ports on loopback, with a delay. Unlike `tc netem`, it needs no root and no kernel module."""

import asyncio
import collections
import contextlib
import functools
import multiprocessing

# The unacknowledged bytes of a connection. Linux's largest send buffer has this size by default.
WINDOW = 4 << 20
CHUNK = 256 << 10


def start(cleanup, routes, round_trip):
    """Relays each port in `routes` to its value until `cleanup` unwinds. `round_trip` is in seconds."""
    process = multiprocessing.get_context("fork").Process(target=lambda: asyncio.run(serve(routes, round_trip)))
    process.start()
    cleanup.callback(process.join)
    cleanup.callback(process.kill)


async def serve(routes, round_trip):
    for port, target in routes.items():
        await asyncio.start_server(functools.partial(relay, target, round_trip), "127.0.0.1", port, limit=CHUNK)
    await asyncio.Event().wait()


async def relay(target, round_trip, near_reader, near_writer):
    with contextlib.closing(near_writer), contextlib.suppress(OSError):
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", target, limit=CHUNK)
        await asyncio.gather(carry(near_reader, far_writer, round_trip), carry(far_reader, near_writer, round_trip))


async def carry(reader, writer, round_trip):
    """Delivers each chunk after half a round trip. It leaves the window after a whole one."""
    clock = asyncio.get_running_loop().time
    under_way = asyncio.Queue(WINDOW // 1024)

    async def deliver():
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while True:
                sent, chunk = await under_way.get()
                await asyncio.sleep(sent + round_trip / 2 - clock())
                if not chunk:
                    return
                writer.write(chunk)
                await writer.drain()

    delivery = asyncio.create_task(deliver())
    window, used = collections.deque(), 0
    with contextlib.suppress(OSError):
        while not delivery.done() and (chunk := await reader.read(CHUNK)):
            await under_way.put((clock(), chunk))
            window.append((clock() + round_trip, len(chunk)))
            used += len(chunk)
            while window and (used >= WINDOW or window[0][0] <= clock()):
                acknowledged, size = window.popleft()
                await asyncio.sleep(acknowledged - clock())
                used -= size
    await under_way.put((clock(), b""))
    await delivery
