// The commands of suite.ts for kafka-node.

const { once } = require('node:events')
const { promisify } = require('node:util')
const { Consumer, ConsumerGroup, KafkaClient, Producer } = require('kafka-node')

const [command, kafkaHost, topic, count, ...codecs] = process.argv.slice(2)

async function produce() {
  const producer = new Producer(new KafkaClient({ kafkaHost }))
  await once(producer, 'ready')
  for (const codec of codecs) {
    const messages = Array.from({ length: Number(count) }, (_, index) => `${codec}-${index}`)
    await promisify(producer.send).call(producer, [{ topic, messages, attributes: ['none', 'gzip'].indexOf(codec) }])
  }
}

function show(consumer) {
  let left = Number(count)
  consumer.on('message', ({ offset, value }) => {
    process.stdout.write(`read ${offset} ${value}\n`)
    left--
  })
  return new Promise((resolve) => consumer.on('done', () => left <= 0 && resolve()))
}

const read = () => show(new Consumer(new KafkaClient({ kafkaHost }), [{ topic }], {}))

async function group() {
  const consumer = new ConsumerGroup({ kafkaHost, groupId: topic, fromOffset: 'earliest' }, topic)
  await show(consumer)
  await promisify(consumer.close).call(consumer, true)
}

const commands = { produce, read, group }
void commands[command]().then(() => process.stdout.write('', () => process.exit()))
