// A partition's folder is deleted after a crash, and the journal has only the later records of its log.

import t from 'tap'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { defaultLogConfig } from '../../../../storage/log/log-config.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { append, id, losePower, open, valuesOf } from './journaled-logs.ts'

async function withoutFolder() {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [0.1, 0.1] } })
  const { directory, log } = open(node, { journalAfterSyncs: 5 })
  await simulation.complete(directory.whenRecovered())
  for (const value of ['first', 'second']) {
    append(log(0), value)
    await simulation.run(100)
  }
  append(log(1), 'makes the journal')
  await simulation.run(800)
  append(log(0), 'journaled')
  await simulation.run(20)
  losePower(node)
  new StoppedDisk(node).remove('/data/topic-0')
  return node
}

function openReplica(node) {
  const { directory } = open(node)
  const log = directory.openLog('topic', id, 0, defaultLogConfig, { replicatedEpoch: 1 })
  return [log.logStartOffset, log.logEndOffset, directory.hasLostRecords('topic', 0)]
}

t.test('a sole replica keeps the later records', async (t) => {
  const log = open(await withoutFolder()).log(0)
  t.strictSame([log.logStartOffset, valuesOf(log)], [2, ['journaled']])
})

t.test('a log with other replicas is empty, and the next process still knows of its loss', async (t) => {
  const node = await withoutFolder()
  t.strictSame(openReplica(node), [0, 0, true])
  const kept = new StoppedDisk(node)
  t.ok(
    kept.files('/data').some((path) => !path.includes('journal') && Buffer.from(kept.read(path)).includes('journaled')),
  )
  node.restart()
  t.strictSame(openReplica(node), [0, 0, true])
})
