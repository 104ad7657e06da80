// Three voters are lost while an exactly-once Kafka Streams application counts. The restored cluster must
// lead it to the right counts. Then a deleted topic comes back through a rehearsal and a mirror.
//
//   node --conditions=milena-source test/clients/tiering/disaster.ts

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { Child } from '../../harness/child.ts'
import { eventually } from '../../harness/until.ts'
import { untilInSync } from '../cluster/servers.ts'
import { sleep } from '../harness.ts'
import { runAndExit } from '../mirror/case.ts'
import type { Side } from '../mirror/clusters.ts'
import { recordsOf } from '../mirror/contents.ts'
import { javaProgram } from '../mirror/load.ts'
import { command, createBucket, site } from './sites.ts'

const WORDS = ['ash', 'birch', 'cedar', 'elm', 'fir', 'oak']
const COUNTS = 'counts'

await runAndExit('disaster', async ({ root, random, step, note }) => {
  createBucket(root)
  const [java, ...program] = await javaProgram('Tally.java')
  const startTally = (at: Side & { root: string }) =>
    new Child(java!, [...program, at.bootstrap, join(at.root, 'state'), COUNTS])
  const writeRound = ({ client }: Side) =>
    produceRecords(
      client,
      'words',
      WORDS.map((word, at) => ({ partition: at % 2, key: Buffer.from('k'), value: Buffer.from(word) })),
    )

  const lost = await site(root, 'lost', 3)
  await step('every node is lost while the application counts', async () => {
    await Promise.all(lost.nodes.map((node) => node.start()))
    await createTopic(lost.client, { name: 'words', partitions: 2 })
    await createTopic(lost.client, { name: COUNTS, partitions: 2, configs: { 'remote.storage.enable': 'true' } })
    const tally = startTally(lost)
    await eventually('the first counts', () =>
      writeRound(lost).then(async () => (await recordsOf(lost, COUNTS)).length > 0),
    )
    const countedAtMs = performance.now()
    await eventually('a restore point with counts', async () => {
      await writeRound(lost)
      const sinceMs = performance.now() - countedAtMs
      const texts = await Promise.all(lost.nodes.map((node) => node.metricsText()))
      return Number(/^milena_remote_snapshot_age_seconds (.*)/m.exec(texts.join(''))?.[1]) * 1000 < sinceMs
    })
    for (let round = 0; round < 100 + 50 * random.fraction(); round++) await writeRound(lost).then(() => sleep(30))
    await Promise.all(lost.nodes.map((node) => node.kill()))
    tally.kill('SIGKILL')
  })

  const restored = await site(root, 'restored', 3, ['milena.remote.restore=true'])
  await step('new voters restore the cluster', async () => {
    await Promise.all(restored.nodes.map((node) => node.start()))
    await untilInSync(restored.nodes)
    await command(restored, 'backups', 'progress', '--wait')
    const [words, counts] = [await recordsOf(restored, 'words'), await recordsOf(restored, COUNTS)]
    note(`${words.length} words and ${counts.length} counts are restored`)
    assert.ok(counts.length > 0)
  })

  await step('the application counts each word from 1 on, and each occurrence once', async () => {
    const tally = startTally(restored)
    await writeRound(restored)
    const words = await recordsOf(restored, 'words')
    await eventually(
      'all is counted',
      async () => !tally.running || (await recordsOf(restored, COUNTS)).length >= words.length,
    )
    // Input that was read twice would be counted within a few commits.
    await sleep(3000)
    assert.ok(tally.running, tally.lines.slice(0, 30).join('\n'))
    tally.kill('SIGKILL')
    const counts = await recordsOf(restored, COUNTS)
    for (const word of WORDS) {
      const expected = words.filter(({ payload }) => payload === word).map((_, at) => String(at + 1))
      assert.deepEqual(
        counts.filter(({ key }) => key === word).map(({ payload }) => payload),
        expected,
      )
    }
  })

  await step('the audit log has the records of both clusters, in unbroken chains', async () => {
    assert.match(await command(restored, 'audit', 'list', '--operation', 'CreateTopics', '--json'), /"words"/)
    note(await command(restored, 'audit', 'verify'))
  })

  await step('a deleted topic comes back through a rehearsal and a mirror', async () => {
    const words = await recordsOf(restored, 'words')
    const point = `milena.remote.restore.point=${new Date().toISOString()}`
    await command(restored, 'topics', 'delete', 'words', '--yes')
    const trial = await site(root, 'trial', 1, [
      'milena.remote.read.only=true',
      'milena.remote.restore.topics=words',
      point,
    ])
    await trial.nodes[0]!.start()
    await command(restored, 'mirrors', 'create', 'back', '--source', trial.bootstrap, '--topics', 'words')
    // The killed application is still a member of its group here, so that group gets no offsets.
    await command(restored, 'mirrors', 'promote', 'back', '--accept-groups', '*')
    assert.deepEqual(await recordsOf(restored, 'words'), words)
  })
})
