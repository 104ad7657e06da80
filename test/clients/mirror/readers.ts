// Other client libraries read the copy of a compacted topic, in which empty and extended batches fill the gaps.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkedBatches } from '../../../broker/mirror/copy/batches.ts'
import { batchRecordCount, hasProducerId } from '../../../protocol/records/batch.ts'
import { Child } from '../../harness/child.ts'
import { until } from '../../harness/until.ts'
import { kafkajs } from '../cluster/access.ts'
import { run } from '../harness.ts'
import { python } from '../python/suite.ts'
import type { Run } from './case.ts'
import type { Target } from './clusters.ts'
import { recordsOf } from './contents.ts'
import { COMPACTED } from './odd-topics.ts'

const READ_LIMIT_MS = 60_000

export async function readWithOthers({ root, report }: Run, target: Target): Promise<void> {
  const { address, directory } = target.nodes[0]!
  const expected = (await recordsOf(target, COMPACTED)).map(({ offset }) => offset)
  await report.check('the copy of the compacted topic has empty batches', () => {
    const folder = join(directory, `${COMPACTED}-0`)
    const segments = readdirSync(folder).filter((name) => name.endsWith('.log'))
    const batches = segments.flatMap((name) => checkedBatches(readFileSync(join(folder, name))))
    assert.ok(
      batches.some(({ view, position }) => batchRecordCount(view, position) === 0 && !hasProducerId(view, position)),
    )
  })
  const go = async (name: string, source: string) => {
    await run('go', ['build', '-o', join(root, name), source], {
      cwd: join(import.meta.dirname, '..', 'go'),
      timeoutMs: 600_000,
    })
    return [join(root, name)]
  }
  const programs = {
    'franz-go': () => go('franz-go', '.'),
    sarama: () => go('sarama', './sarama'),
    'kafka-python': async () => [
      await python(join(import.meta.dirname, 'requirements.txt')),
      join(import.meta.dirname, 'read.py'),
    ],
  }
  for (const [name, build] of Object.entries(programs)) {
    await report.check(`${name} reads across the gaps`, async () => {
      const [command, ...args] = await build()
      const child = new Child(command!, [...args, 'member', address, name, COMPACTED, 'range'])
      const read = () => child.lines.flatMap((line) => /^read 0:(\d+)/.exec(line)?.[1] ?? []).map(Number)
      await until('the last record', () => read().includes(expected.at(-1)!) || !child.running, {
        limitMs: READ_LIMIT_MS,
      })
      assert.ok(child.running, child.lines.slice(-10).join('\n'))
      child.kill('SIGKILL')
      assert.deepEqual(read(), expected)
    })
  }
  // With the small limit, every response holds one batch.
  for (const maxBytesPerPartition of [1024 * 1024, 1]) {
    await report.check(`kafkajs reads across the gaps, in fetches of up to ${maxBytesPerPartition} bytes`, async () => {
      const options = { groupId: `kafkajs-${maxBytesPerPartition}`, maxBytesPerPartition, maxWaitTimeInMs: 100 }
      const consumer = kafkajs({ addresses: [address] }).consumer(options)
      const read: number[] = []
      await consumer.subscribe({ topic: COMPACTED, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void read.push(Number(message.offset)) })
      await until('the last record', () => read.includes(expected.at(-1)!), { limitMs: READ_LIMIT_MS }).finally(
        consumer.disconnect,
      )
      assert.deepEqual(read, expected)
    })
  }
}
