// Two Kafka Streams applications stop at the source while their input still flows, and go on at the target. One keeps
// its local state, and the other restores it from the mirrored changelog.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { createTopic, listTopics } from '../../../client/admin/topics.ts'
import { Producer } from '../../../client/records/producer.ts'
import { Child } from '../../harness/child.ts'
import { eventually } from '../../harness/until.ts'
import { sleep } from '../harness.ts'
import type { Run } from './case.ts'
import { MIRROR, type Side, startSource, Target } from './clusters.ts'
import { rangesOf, recordsOf } from './contents.ts'
import { javaProgram } from './load.ts'

const IDS = ['with-state', 'without-state']
const WORDS = ['ash', 'birch', 'cedar', 'elm', 'fir', 'oak']

export async function streams({ root, report, step, note }: Run): Promise<void> {
  const [source, target] = await Promise.all([startSource(root, '4.4.0'), Target.start(root)])
  const [java, ...program] = await javaProgram('Tally.java')
  const start = ({ bootstrap }: Side) => new Child(java!, [...program, bootstrap, join(root, 'state'), ...IDS])
  let roundCount = 0
  const writeRound = async ({ client }: Side) => {
    const producer = await Producer.open(client, 'words')
    const key = Buffer.from(String(roundCount++))
    for (const word of WORDS) await producer.send({ key, value: Buffer.from(word) })
    await producer.flush()
  }
  for (const name of ['words', ...IDS]) await createTopic(source.client, { name, partitions: 2 })
  let tally = start(source)
  const whileRunning = async (what: string, holds: () => Promise<boolean>) => {
    await eventually(what, async () => !tally.running || (await holds()))
    assert.ok(tally.running, tally.lines.slice(0, 30).join('\n'))
  }
  await step('the applications count at the source, and stop with input left', async () => {
    await target.mirrors('create', MIRROR, '--source', source.bootstrap)
    await whileRunning('the copies of both repartition topics are purged', async () => {
      await writeRound(source)
      const names = (await listTopics(target.client))
        .map(({ name }) => name)
        .filter((name) => name.endsWith('-repartition'))
      const ranges = (await Promise.all(names.map((name) => rangesOf(target, name)))).flat()
      return names.length === IDS.length && ranges.every(({ start }) => start > 0n)
    })
    tally.kill('SIGTERM')
    for (let round = 0; round < 5; round++) await writeRound(source).then(() => sleep(100))
    await tally.exited()
    await writeRound(source)
  })
  await step('the mirror is promoted', async () => note(await target.mirrors('promote', MIRROR)))
  rmSync(join(root, 'state', 'without-state'), { recursive: true })
  tally = start(target)
  await writeRound(target)
  for (const id of IDS) {
    await report.check(`${id}: the counts of each word are 1 to ${roundCount}, each once`, async () => {
      await whileRunning(
        'all input is counted',
        async () => (await recordsOf(target, id)).length >= roundCount * WORDS.length,
      )
      // Input that was read twice would be counted within a few commits.
      await sleep(3000)
      const byWord = Map.groupBy(await recordsOf(target, id), ({ key }) => key)
      const expected = Array.from({ length: roundCount }, (_, index) => String(index + 1))
      for (const word of WORDS)
        assert.deepEqual(
          byWord.get(word)?.map(({ payload }) => payload),
          expected,
        )
      const hasRestored = tally.lines.some((line) => new RegExp(`^restored ${id} [1-9]`).test(line))
      assert.equal(hasRestored, id === 'without-state', tally.lines.join('\n'))
    })
  }
  await target.stop()
}
