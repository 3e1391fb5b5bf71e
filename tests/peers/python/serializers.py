"""Confluent's serializers. The workers in the other languages have the same command line.

serializers.py write URLS JOBS NAME
    Registers the schema of each job, and prints the job with its serialized order, as a line for `sapwood topic produce -J`. It repeats
    the jobs until the file `stop` exists. In each round, NAME and the round's number replace `SHOP`, so the schemas are new.
serializers.py read URLS RECORDS
    Prints the order in each of these lines, as JSON.

Commas separate the URLS. JOBS is `tests/peers/serializers/jobs.json`. PEER_USER and PEER_PASSWORD are the login, if they are set.
With PEER_GUIDS, this worker puts each schema's guid into a header. With PEER_REPEATS, it repeats the first round with empty caches.
"""

import base64
import itertools
import json
import os
import sys
import time
from pathlib import Path

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

PAUSE_SECONDS = 0.025


def connect(urls):
    # Each request tries the first URL four times before the next one, by default for several seconds.
    settings = {"url": urls, "retries.wait.ms": 5}
    if "PEER_USER" in os.environ:
        settings["basic.auth.user.info"] = f"{os.environ['PEER_USER']}:{os.environ['PEER_PASSWORD']}"
    return SchemaRegistryClient(settings)


def message_class(job):
    """Returns the class that protoc would generate."""
    pool = descriptor_pool.DescriptorPool()
    for descriptor in job["descriptors"]:
        pool.Add(json_format.ParseDict(descriptor, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindFileByName("order.proto").message_types_by_name["Order"])


def register_reference(client, job):
    name, subject = job["reference"]["name"], job["reference"]["subject"]
    schema = Schema(json.dumps(job["reference"]["schema"]), job["format"])
    client.register_schema(subject, schema)
    return SchemaReference(name, subject, client.lookup_schema(subject, schema).version)


def serialize(client, job, context):
    settings = {"schema.id.serializer": header_schema_id_serializer} if "PEER_GUIDS" in os.environ else {}
    if job["format"] == "PROTOBUF":
        order = json_format.ParseDict(job["order"], message_class(job)())
        return ProtobufSerializer(type(order), client, settings)(order, context)
    schema = Schema(json.dumps(job["schema"]), job["format"], [register_reference(client, job)])
    if job["format"] == "AVRO":
        return AvroSerializer(client, schema, conf=settings)(job["order"], context)
    return JSONSerializer(schema, client, conf=settings)(job["order"], context)


def deserialize(client, record):
    headers = [(header["key"], base64.b64decode(header["value"])) for header in record.get("headers", [])]
    context = SerializationContext(record["topic"], MessageField.VALUE, headers)
    value = base64.b64decode(record["value"])
    if record["format"] == "PROTOBUF":
        return json_format.MessageToDict(ProtobufDeserializer(message_class(record), {}, client)(value, context))
    if record["format"] == "AVRO":
        return AvroDeserializer(client)(value, context)
    return JSONDeserializer(None, schema_registry_client=client)(value, context)


def encoded(value):
    return {"value": base64.b64encode(value).decode(), "value_encoding": "base64"}


def write(client, jobs, name):
    for number in itertools.repeat(0) if "PEER_REPEATS" in os.environ else itertools.count():
        if number == 0:
            client.clear_caches()
        for job in json.loads(jobs.replace("SHOP", f"{name}{number}")):
            context = SerializationContext(job["topic"], MessageField.VALUE, [])
            value = serialize(client, job, context)
            headers = [{"key": key, **encoded(guid)} for key, guid in context.headers]
            print(json.dumps({**job, **encoded(value), "headers": headers}))
            time.sleep(PAUSE_SECONDS)
        if os.path.exists("stop"):
            return


def read(client, records):
    for line in records.splitlines():
        print(json.dumps(deserialize(client, json.loads(line))))


action, urls, path, *rest = sys.argv[1:]
{"write": write, "read": read}[action](connect(urls), Path(path).read_text("utf-8"), *rest)
