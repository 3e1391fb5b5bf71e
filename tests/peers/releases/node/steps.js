// The steps, with KafkaJS. tests/src/peers/releases/mod.rs describes the arguments.

const assert = require('assert')
const { Kafka, logLevel } = require('kafkajs')

const NUMBERS = Array.from({ length: 100 }, (_, number) => String(number))
const [plainAddress, scramAddress, ...jobs] = process.argv.slice(2)
const client = (address, sasl) => new Kafka({ clientId: 'steps', brokers: [address], sasl, logLevel: logLevel.WARN })
const plain = client(plainAddress)

const send = (producer, topic, values) => producer.send({ topic, messages: values.map((value) => ({ key: 'key', value })) })

async function connected(part, action) {
  await part.connect()
  await action(part)
  await part.disconnect()
}

const create = (topic) =>
  connected(plain.admin(), (admin) => admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor: 1 }] }))

const produce = (topic, kafka = plain) => connected(kafka.producer(), (producer) => send(producer, topic, NUMBERS))

// The consumer reads only committed records by default, and commits after each batch.
const consume = (topic, kafka = plain) =>
  connected(kafka.consumer({ groupId: topic, maxWaitTimeInMs: 200 }), async (consumer) => {
    const values = []
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
    const isCommitted = async (admin) => (await admin.fetchOffsets({ groupId: topic, topic, topics: [topic] }))
      .flatMap((found) => found.partitions ?? found).some(({ offset }) => offset >= NUMBERS.length)
    await connected(kafka.admin(), async (admin) => {
      while (!(await isCommitted(admin))) await new Promise((resolve) => setTimeout(resolve, 50))
    })
    assert.deepStrictEqual(values, NUMBERS)
  })

async function transaction(name) {
  const topic = `${name}.transaction`
  await connected(plain.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 }), async (producer) => {
    for (const [values, end] of [[['aborted'], 'abort'], [NUMBERS, 'commit']]) {
      const open = await producer.transaction()
      await send(open, topic, values)
      await open[end]()
    }
  })
  await consume(topic)
}

async function scram(topic) {
  const kafka = client(scramAddress, { mechanism: 'scram-sha-256', username: 'ada', password: 'secret' })
  await produce(`${topic}.scram`, kafka)
  await consume(`${topic}.scram`, kafka)
}

async function main() {
  for (const job of jobs) {
    const [topic, step] = job.split('/')
    await { create, produce, consume, transaction, scram }[step](topic)
    console.log('ok', job)
  }
  process.exit(0)
}

main()
