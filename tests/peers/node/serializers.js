// Confluent's serializers. Takes the same arguments and prints the same lines as `serializers.py`.
"use strict";

const fs = require("fs");
const { setTimeout: pause } = require("timers/promises");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const confluent = require("@confluentinc/schemaregistry");

const PAUSE_MS = 25;
const { VALUE } = confluent.SerdeType;
const DESERIALIZERS = { AVRO: confluent.AvroDeserializer, JSON: confluent.JsonDeserializer, PROTOBUF: confluent.ProtobufDeserializer };

function connect(urls) {
  const { PEER_USER: user, PEER_PASSWORD: password } = process.env;
  return new confluent.SchemaRegistryClient({
    baseURLs: urls.split(","),
    basicAuthCredentials: user && { credentialsSource: "USER_INFO", userInfo: `${user}:${password}` },
    // Each request tries the first URL four times before the next one, by default for several seconds.
    retriesWaitMs: 5,
  });
}

// Returns the message type that protoc would generate, and the types that it knows.
function messageType(job) {
  const registry = protobuf.createFileRegistry(protobuf.fromJson(FileDescriptorSetSchema, { file: job.descriptors }));
  return { registry, type: registry.getMessage(`${job.order.shop}.Order`) };
}

async function register(client, job) {
  const { name, subject, schema } = job.reference;
  const info = { schemaType: job.format, schema: JSON.stringify(schema) };
  await client.register(subject, info, false);
  const references = [{ name, subject, version: await client.getVersion(subject, info, false, false) }];
  return client.register(`${job.topic}-value`, { ...info, schema: JSON.stringify(job.schema), references }, false);
}

async function serialize(client, job) {
  if (job.format === "PROTOBUF") {
    const { registry, type } = messageType(job);
    const serializer = new confluent.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true, registry });
    return serializer.serialize(job.topic, protobuf.fromJson(type, job.order));
  }
  // These two would derive a schema from the value, and such a schema has neither references nor defaults.
  const Serializer = job.format === "AVRO" ? confluent.AvroSerializer : confluent.JsonSerializer;
  const settings = { useSchemaId: await register(client, job), validate: true };
  return new Serializer(client, VALUE, settings).serialize(job.topic, job.order);
}

async function deserialize(client, record) {
  const deserializer = new DESERIALIZERS[record.format](client, VALUE, { validate: true });
  return deserializer.deserialize(record.topic, Buffer.from(record.value, "base64"));
}

async function write(client, jobs, name) {
  let number = 0;
  do {
    for (const job of JSON.parse(jobs.replaceAll("SHOP", `${name}${number}`))) {
      const value = (await serialize(client, job)).toString("base64");
      console.log(JSON.stringify({ ...job, value, value_encoding: "base64" }));
      await pause(PAUSE_MS);
    }
    number++;
  } while (!fs.existsSync("stop"));
}

async function read(client, records) {
  for (const line of records.trim().split("\n")) {
    const order = await deserialize(client, JSON.parse(line));
    // A Protobuf message also has the name of its type.
    console.log(JSON.stringify(order, (key, value) => (key === "$typeName" ? undefined : value)));
  }
}

const [action, urls, path, name] = process.argv.slice(2);
const actions = { write, read };
actions[action](connect(urls), fs.readFileSync(path, "utf8"), name);
