// The defaults of a broker that runs inside a test or an application.

import type { Host } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { realHost } from '../../host/real/host.ts'
import { realRandom } from '../../host/real/random.ts'
import { memoryDisk } from '../../host/simulated/memory-disk.ts'
import { separateEtcdRefusal } from '../config/etcd.ts'
import type { Properties } from '../config/properties.ts'
import { type CheckedOptions, ConfigError } from './options.ts'

const PROPERTIES: Properties = {
  listeners: 'PLAINTEXT://127.0.0.1:0',
  // A test should not wait three seconds for more members to join a group.
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '4',
}

/** An fsync costs nothing in memory, so the journal would gain nothing. */
export const IN_MEMORY_PROPERTIES: Properties = { ...PROPERTIES, 'milena.journal.size': '0' }

const QUEUE_PROPERTIES: Properties = {
  'milena.service.listeners': 'http://127.0.0.1:0',
  // A test suite may create a queue for each test.
  'milena.queues.max.per.project': '1000',
}

/** The defaults for a caller that uses queues, beside the properties that it has given. */
export function queueDefaults(given: Properties, isInMemory: boolean): Properties {
  return {
    ...QUEUE_PROPERTIES,
    'milena.service.private': String(given['listeners'] === undefined),
    // In memory there is no file for a generated password, and a caller that only uses queues needs none.
    ...(isInMemory && { 'milena.service.admin.password': randomUuid(realRandom) }),
  }
}

/** A caller that brings its own host gets none of these defaults. */
export function embedded({ host, properties, sqs, jobs }: CheckedOptions): {
  host: Host
  properties: Properties
  isInMemory: boolean
} {
  if (host !== undefined) return { host, properties, isInMemory: false }
  const refusal = separateEtcdRefusal(properties)
  if (refusal !== null) throw new ConfigError(refusal)
  const real = realHost({ logLevel: 'warn' })
  const isOnDisk = properties['log.dirs'] !== undefined || properties['log.dir'] !== undefined
  const forQueues = sqs || jobs ? queueDefaults(properties, !isOnDisk) : {}
  if (isOnDisk) return { host: real, properties: { ...PROPERTIES, ...forQueues, ...properties }, isInMemory: false }
  const inMemory = { ...IN_MEMORY_PROPERTIES, ...forQueues, ...properties }
  return {
    host: {
      ...real,
      disk: memoryDisk(real.timers),
      configDisk: real.disk,
      startBroker: undefined,
      openLocalEtcd: undefined,
    },
    properties: inMemory,
    isInMemory: true,
  }
}
