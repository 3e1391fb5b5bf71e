"""The codecs in the formats of Kafka's clients, and the processor time that they need by themselves."""

import functools
import struct
import time
from typing import Callable, NamedTuple

from ...options import fixed
from ...programs import install_python

# The broker has the same version of libzstd, the same snappy, a port of zlib-ng, and another implementation of lz4.
PACKAGES = {"zstandard": "zstandard==0.26.0", "zlib_ng": "zlib-ng==1.1.0", "cramjam": "cramjam==2.16.0"}
# The default of `compression.zstd.level`, and of the clients.
ZSTD_LEVEL = 3
GZIP_WINDOW = 31
LZ4_BLOCK_BYTES = 64 << 10
# The magic number, the flags for independent blocks of 64 KB, and their checksum.
LZ4_HEADER = bytes.fromhex("04224d18 6040 82")
LZ4_END_MARK = bytes(4)


class Codec(NamedTuple):
    """`compress` turns records into a list of blocks, which `frame` joins for a batch. `decompress` takes one block."""

    number: int
    compress: Callable
    decompress: Callable
    frame: Callable = b"".join


@functools.cache
def codecs():
    """Returns the codecs by name. Installs their packages if necessary."""
    for module, package in PACKAGES.items():
        install_python(module, package)
    import zstandard
    from cramjam import lz4, snappy
    from zlib_ng import zlib_ng

    output = bytearray(1 << 20)
    compressor = zstandard.ZstdCompressor(level=ZSTD_LEVEL)

    def lz4_blocks(records):
        starts = range(0, len(records), LZ4_BLOCK_BYTES)
        return [bytes(lz4.compress_block(records[start : start + LZ4_BLOCK_BYTES], store_size=False)) for start in starts]

    return {
        "gzip": Codec(
            number=1,
            compress=lambda records: [zlib_ng.compress(records, wbits=GZIP_WINDOW)],
            # The last field of a member is the size of its content, so the output never has to grow.
            decompress=lambda block: zlib_ng.decompress(block, GZIP_WINDOW, int.from_bytes(block[-4:], "little")),
        ),
        # A single raw block, as librdkafka sends it.
        "snappy": Codec(
            number=2,
            compress=lambda records: [bytes(snappy.compress_raw(records))],
            decompress=lambda block: snappy.decompress_raw_into(block, output),
        ),
        "lz4": Codec(
            number=3,
            compress=lz4_blocks,
            decompress=lambda block: lz4.decompress_block_into(block, output, LZ4_BLOCK_BYTES),
            frame=lambda blocks: LZ4_HEADER + b"".join(struct.pack("<I", len(block)) + block for block in blocks) + LZ4_END_MARK,
        ),
        "zstd": Codec(
            number=4,
            compress=lambda records: [compressor.compress(records)],
            decompress=zstandard.ZstdDecompressor().decompress,
        ),
    }


def compression_seconds(codec, batches):
    """Returns the processor time to compress the records of one of these batches."""
    return net_seconds(codec.compress, batches, b"x") / len(batches)


def decompression_seconds(codec, batches):
    """Compresses the records of these batches, and returns the processor time to decompress those of one."""
    blocks = [block for records in batches for block in codec.compress(records)]
    return net_seconds(codec.decompress, blocks, codec.compress(b"x")[0]) / len(batches)


def net_seconds(call, inputs, smallest):
    """Returns the processor time of a call for each input, less that of as many calls for the smallest possible input.

    The difference leaves out Python, and the setup of a context in the bindings that cannot reuse one.
    """
    return least_seconds(call, inputs) - least_seconds(call, [smallest] * len(inputs))


def least_seconds(call, inputs):
    """Returns the processor time of the fastest of several passes over the inputs."""
    passes = []
    for _ in range(fixed(7, 1)):
        began = time.thread_time()
        for one in inputs:
            call(one)
        passes.append(time.thread_time() - began)
    return min(passes)
