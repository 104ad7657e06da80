// Kafka 4.4 takes over the directory of a node whose topics were mirrored and promoted.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { alterConfigs, describeConfigs, topicResource } from '../../../client/admin/configs.ts'
import { eventually } from '../../harness/until.ts'
import { refuse, run } from '../harness.ts'
import type { Run } from './case.ts'
import { startKraft, type Target } from './clusters.ts'
import { recordsOf, snapshotOf } from './contents.ts'
import { COMPACTED } from './odd-topics.ts'

export async function backToKafka({ root, report }: Run, target: Target, topics: readonly string[]): Promise<void> {
  const before = await Promise.all(topics.map((topic) => snapshotOf(target, topic)))
  await target.stop()
  const dir = join(root, 'back')
  mkdirSync(dir)
  renameSync(target.nodes[0]!.directory, join(dir, 'data'))
  const kafka = await startKraft(dir, target.port)
  const write = (topic: string, key: string) => {
    const options = ['-b', kafka.bootstrap, '-t', topic, '-p', '0', '-k', key, '-X', 'enable.idempotence=true']
    return run('kcat', ['-P', ...options], { input: 'back\n' })
  }
  for (const [index, topic] of topics.entries()) {
    await report.check(`Kafka 4.4 serves ${topic}, takes an idempotent write, and changes its configs`, async () => {
      assert.deepEqual(await snapshotOf(kafka, topic), before[index])
      await write(topic, 'replaced1')
      const written = (await recordsOf(kafka, topic)).filter(({ payload }) => payload === 'back')
      assert.deepEqual(
        written.map(({ offset }) => BigInt(offset)),
        [before[index]!.ranges[0]!.end],
      )
      await alterConfigs(kafka.client, topicResource(topic), { 'retention.ms': '555555555' })
      await eventually('Kafka shows the new value', async () => {
        const [entry] = await describeConfigs(kafka.client, topicResource(topic), { keys: ['retention.ms'] })
        return entry?.value === '555555555'
      })
    })
  }
  await report.check('Kafka 4.4 compacts the copy further, and finds no damage', async () => {
    await alterConfigs(kafka.client, topicResource(COMPACTED), { 'segment.ms': '100', 'min.compaction.lag.ms': '0' })
    await eventually(
      'the replaced record is gone',
      async () => {
        await write(COMPACTED, 'roll')
        return (await recordsOf(kafka, COMPACTED)).filter(({ key }) => key === 'replaced1').length === 1
      },
      { limitMs: 60_000 },
    )
    refuse(readFileSync(`${dir}.log`, { encoding: 'utf8', flag: 'a+' }), /FATAL|[Cc]orrupt|\bfault\b/)
  })
}
