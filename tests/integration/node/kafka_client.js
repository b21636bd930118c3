// Uses KafkaJS, which knows only old versions of the requests. The argument is the address of the server.

const assert = require('node:assert');
const { CompressionTypes, Kafka, Partitioners, logLevel } = require('kafkajs');

async function main() {
  const kafka = new Kafka({ brokers: [process.argv[2]], logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 100 });
  await Promise.all([admin.connect(), producer.connect(), consumer.connect()]);
  assert(await admin.createTopics({ topics: [{ topic: 'js', numPartitions: 3 }] }));

  const values = Array.from({ length: 30 }, (_, number) => `value ${number}`);
  const messages = values.map((value) => ({ key: value, value }));
  await producer.send({ topic: 'js', messages: messages.slice(0, 15) });
  await producer.send({ topic: 'js', messages: messages.slice(15), compression: CompressionTypes.GZIP });

  const received = [];
  await consumer.subscribe({ topics: ['js'], fromBeginning: true });
  await new Promise((resolve) => {
    consumer.run({ eachMessage: async ({ message }) => received.push(`${message.value}`) === values.length && resolve() });
  });
  assert.deepStrictEqual(received.sort(), values.sort());
  assert.strictEqual((await admin.describeGroups(['g'])).groups[0].state, 'Stable');
  await consumer.disconnect();
  const [{ partitions }] = await admin.fetchOffsets({ groupId: 'g', topics: ['js'] });
  assert.strictEqual(partitions.reduce((sum, { offset }) => sum + Number(offset), 0), values.length);
  await admin.deleteTopics({ topics: ['js'] });
  await Promise.all([admin.disconnect(), producer.disconnect()]);
  console.log('done');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
