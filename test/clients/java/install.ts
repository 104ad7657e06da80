// Downloads Kafka's jars into the cache, so that suites which run concurrently do not start Maven at the same time.

import { JAR_SETS, jars } from './kafka.ts'
import { oldKafkaJars } from './old-kafka.ts'

for (const set of JAR_SETS) await jars(set)
await oldKafkaJars('2.3.1')
await oldKafkaJars('3.9.1')
