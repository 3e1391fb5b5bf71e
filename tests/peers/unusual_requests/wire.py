"""A client for any request, driven by the message definitions in the jar of kafka-clients. Messages are dictionaries."""

import io
import json
import re
import socket
import struct
import zipfile

NUMBERS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "int64": "q", "float64": "d"}


def definitions(jar):
    """Returns the definitions of all messages, by name."""
    with zipfile.ZipFile(jar) as archive:
        texts = [archive.read(name).decode() for name in archive.namelist() if re.search(r"message/.*\.json$", name)]
    parsed = [json.loads(re.sub(r"(?m)^\s*//.*$", "", text), strict=False) for text in texts]
    return {message["name"]: message for message in parsed}


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def read_number(source, code):
    return struct.unpack(">" + code, source.read(struct.calcsize(code)))[0]


def read_varint(source):
    byte = read_number(source, "B")
    return byte if byte < 128 else byte & 127 | read_varint(source) << 7


def skip_tags(source):
    for _ in range(read_varint(source)):
        read_varint(source)
        source.read(read_varint(source))


class Schema:
    """One version of a message, without its tagged fields. The message itself serves as the outermost field."""

    def __init__(self, message, version):
        self.message = message
        self.version = version
        self.is_flexible = self.is_in(message["flexibleVersions"])

    def is_in(self, versions):
        if versions in (None, "none"):
            return False
        first, _, last = versions.replace("+", "-999").partition("-")
        return int(first) <= self.version <= int(last or first)

    def is_nullable(self, field):
        return self.is_in(field.get("nullableVersions"))

    def members(self, field):
        """Returns the fields of a struct or of a list's elements, and nothing for other types."""
        common = {one["name"]: one["fields"] for one in self.message.get("commonStructs", [])}
        fields = field.get("fields") or common.get(field["type"].lstrip("[]"), [])
        return [one for one in fields if self.is_in(one["versions"]) and not self.is_in(one.get("taggedVersions"))]

    def length(self, value, code):
        count = -1 if value is None else len(value)
        return varint(count + 1) if self.is_flexible else struct.pack(">" + code, count)

    def encode(self, field, kind, value):
        if kind in NUMBERS:
            return struct.pack(">" + NUMBERS[kind], value)
        if kind == "uuid":
            return value
        if kind == "string":
            return self.length(value, "h") + (value or "").encode()
        if kind in ("bytes", "records"):
            return self.length(value, "i") + (value or b"")
        if kind.startswith("[]"):
            return self.length(value, "i") + b"".join(self.encode(field, kind[2:], one) for one in value or [])
        if value is None:
            return b"\xff"
        marker = b"\1" if kind == field["type"] and self.is_nullable(field) else b""
        body = b"".join(self.encode(one, one["type"], value[one["name"]]) for one in self.members(field))
        return marker + body + (b"\0" if self.is_flexible else b"")

    def decode(self, field, kind, source):
        if kind in NUMBERS:
            return read_number(source, NUMBERS[kind])
        if kind == "uuid":
            return source.read(16)
        if kind in ("string", "bytes", "records") or kind.startswith("[]"):
            count = read_varint(source) - 1 if self.is_flexible else read_number(source, "h" if kind == "string" else "i")
            if count < 0:
                return None
            return [self.decode(field, kind[2:], source) for _ in range(count)] if kind.startswith("[]") else source.read(count)
        if kind == field["type"] and self.is_nullable(field) and read_number(source, "b") < 0:
            return None
        value = {one["name"]: self.decode(one, one["type"], source) for one in self.members(field)}
        if self.is_flexible:
            skip_tags(source)
        return value


class Connection:
    """A connection to a broker, which is opened again after the broker has closed it."""

    def __init__(self, address, messages):
        host, port = address.rsplit(":", 1)
        self.address = (host, int(port))
        self.messages = messages
        self.stream = None

    def call(self, api, version, request):
        """Returns the response, or None if the broker closes the connection."""
        asked = Schema(self.messages[api + "Request"], version)
        header = struct.pack(">hhih", asked.message["apiKey"], version, 1, 1) + b"c" + (b"\0" if asked.is_flexible else b"")
        frame = header + asked.encode(asked.message, "struct", request)
        self.stream = self.stream or socket.create_connection(self.address, 60).makefile("rwb")
        try:
            self.stream.write(struct.pack(">i", len(frame)) + frame)
            self.stream.flush()
            source = io.BytesIO(self.stream.read(read_number(self.stream, "i"))[4:])
        except (ConnectionError, struct.error):
            self.stream = None
            return None
        if asked.is_flexible and api != "ApiVersions":
            skip_tags(source)
        answered = Schema(self.messages[api + "Response"], version)
        return answered.decode(answered.message, "struct", source)
