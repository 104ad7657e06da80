// Downloads Kafka's jars into the cache, so that suites which run concurrently do not start Maven at the same time.
// Also archives the classes of Kafka's tools, which then start faster.

import { startBroker } from '../brokers.ts'
import { JAR_SETS, jars, KafkaTools } from './kafka.ts'
import { oldKafkaJars } from './old-kafka.ts'

for (const set of JAR_SETS) await jars(set)
await oldKafkaJars('2.3.1')
await oldKafkaJars('3.9.1')

const broker = await startBroker('milena')
try {
  await (await KafkaTools.resolve()).archiveClasses(broker.bootstrap)
} finally {
  await broker.dispose(false)
}
