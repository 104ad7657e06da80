// The event loop of a Milena whose retention takes the records of very many partitions at once: each log rolls, begins
// later, and loses its segment.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LOG_SUFFIX, partitionDirectoryName, segmentFileName } from '../../storage/file-names.ts'
import type { Figures } from '../statistics.ts'
import { Admin } from './admin.ts'
import type { BrokerProcess } from './broker.ts'
import { produceToEach } from './partitions.ts'
import type { Preload } from './preload.ts'
import { settleMs, stallsDuring } from './stalls.ts'

const topic = 'expiring'
/** The broker's settings: it looks every second. */
export const watchful = ['log.retention.check.interval.ms=1000', 'log.initial.task.delay.ms=0']
const shortened = {
  resourceType: 2,
  resourceName: topic,
  configs: [{ name: 'retention.ms', configOperation: 0, value: '1' }],
}
const pollMs = 50

export async function retention(broker: BrokerProcess, preload: Preload, partitions: number): Promise<Figures> {
  const admin = new Admin(broker.bootstrap)
  try {
    await admin.topic(topic, partitions, { 'file.delete.delay.ms': '0' })
    await produceToEach(broker.bootstrap, topic, partitions)
    await sleep(settleMs)
    const { figures } = await stallsDuring(broker, preload, async () => {
      await admin.ask('IncrementalAlterConfigs', 1, { resources: [shortened], validateOnly: false })
      const startedAt = performance.now()
      // By their files: to ask the broker where all of them begin would be its longest stall.
      for (let index = 0; index < partitions; index++) {
        const segment = join(broker.dataDir, partitionDirectoryName(topic, index), segmentFileName(0, LOG_SUFFIX))
        while (existsSync(segment)) await sleep(pollMs)
      }
      return { figures: { 'all expired s': (performance.now() - startedAt) / 1000 } }
    })
    return figures
  } finally {
    admin.close()
  }
}
