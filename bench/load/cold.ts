// The event loop of a Milena that is asked for what only the disk has: after a restart, with nothing of the logs in the
// page cache, a fetch from the middle of each, and a search by time that no index helps.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { run } from '../../test/clients/harness.ts'
import type { Figures } from '../statistics.ts'
import { Admin } from './admin.ts'
import type { BrokerProcess } from './broker.ts'
import { produceToEach } from './partitions.ts'
import type { Preload } from './preload.ts'
import { type ProduceOptions, produce } from './produce.ts'
import { settleMs, stallsDuring } from './stalls.ts'

const topic = 'cold'

export async function coldReads(
  broker: BrokerProcess,
  preload: Preload,
  fill: Omit<ProduceOptions, 'topic'>,
): Promise<Figures> {
  const between = await filled(broker, fill)
  await broker.stop()
  await broker.start()
  const admin = new Admin(broker.bootstrap)
  try {
    await admin.awaitLeaders(topic, fill.partitions)
    const ends = await admin.endOffsets(topic, fill.partitions)
    await forgetPages(broker.dataDir)
    await sleep(settleMs)
    const { figures } = await stallsDuring(broker, preload, async () => {
      const startedAt = performance.now()
      for (const [partition, end] of ends) await fetchAt(admin, partition, Math.floor(end / 2))
      const fetchedAt = performance.now()
      const found = await admin.offsetsAt(topic, fill.partitions, between)
      if ([...ends].some(([index, end]) => found.get(index) !== end - 1)) throw new Error('other records are found')
      return { figures: { 'fetches ms': fetchedAt - startedAt, 'search ms': performance.now() - fetchedAt } }
    })
    return figures
  } finally {
    admin.close()
  }
}

/** With records that all have one time, and a later one behind them. Answers a time between the two. */
async function filled({ bootstrap }: BrokerProcess, fill: Omit<ProduceOptions, 'topic'>): Promise<number> {
  const admin = new Admin(bootstrap)
  await admin.topic(topic, fill.partitions)
  admin.close()
  await produce(bootstrap, { ...fill, topic })
  const between = Date.now() - 1
  await produceToEach(bootstrap, topic, fill.partitions)
  return between
}

/** Node has no posix_fadvise; dd has. */
async function forgetPages(directory: string): Promise<void> {
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (name.startsWith(topic) && name.includes('/')) {
      await run('dd', [`if=${join(directory, name)}`, 'iflag=nocache', 'count=0'])
    }
  }
}

async function fetchAt(admin: Admin, partition: number, offset: number): Promise<void> {
  const topics = [{ topic, partitions: [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: 65_536 }] }]
  const { responses } = await admin.ask('Fetch', 11, { maxWaitMs: 10_000, minBytes: 1, isolationLevel: 0, topics })
  if (!responses[0]?.partitions[0]?.records?.length) throw new Error(`nothing is fetched of partition ${partition}`)
}
