// A typical service with KafkaJS. Takes the same arguments and writes the same files as `service.py`.
"use strict";

const fs = require("fs");
const path = require("path");
const { Kafka, logLevel } = require("kafkajs");

const pause = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

async function main() {
  const [, bootstrap, topic, groupId, directory] = process.argv.slice(2);
  const note = (file, values) => fs.appendFileSync(path.join(directory, file), values.map((value) => `${value}\n`).join(""));
  const kafka = new Kafka({ clientId: groupId, brokers: bootstrap.split(","), logLevel: logLevel.ERROR });
  const consumer = kafka.consumer({ groupId, heartbeatInterval: 500, maxWaitTimeInMs: 200 });
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (!payload.restart) throw payload.error;
  });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  // KafkaJS commits after each batch, before it sends the heartbeat that may start a rebalance.
  await consumer.run({ eachBatch: async ({ batch }) => note("read", batch.messages.map(({ value }) => value)) });
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  for (let number = 0; !fs.existsSync(path.join(directory, "stop")); number++) {
    const value = `${path.basename(directory)}-${number}`;
    await producer.send({ topic, messages: [{ value }] });
    note("acked", [value]);
    await pause(150);
  }
  await producer.disconnect();
  await consumer.disconnect();
}

main();
