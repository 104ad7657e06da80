// A replica's files are deleted or damaged after a crash, and the next start fails at one of its disk calls. Whichever
// call that is, a later start must still know of the loss.

import assert from 'node:assert/strict'
import t from 'tap'
import { DiskError } from '../../../../host/disk.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { defaultLogConfig } from '../../../../storage/log/log-config.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { append, id, losePower, open } from './journaled-logs.ts'

const FOLDER = '/data/topic-0'
const SEGMENT = `${FOLDER}/00000000000000000000.log`
const MAX_CALLS = 300

/** Two records are fsynced in the segment. No checkpoint covers them, unless the node has stopped cleanly. */
async function stoppedNode({ journaledCount = 0, stopsCleanly = false }) {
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
  for (let count = 0; count < journaledCount; count++) {
    append(log(0), 'journaled')
    await simulation.run(20)
  }
  if (stopsCleanly) await simulation.complete(directory.close(1))
  losePower(node)
  return { simulation, node }
}

const flipIn = (path, text) => (disk, node) => node.disk.flipBit(path, Buffer.from(disk.read(path)).indexOf(text), 0)
const cutToHalf = (disk) => disk.write(SEGMENT, disk.read(SEGMENT).subarray(0, 73))
const OTHER_TOPIC = 'version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAg'

const CASES = [
  ['the journal lacks the start of a deleted log', { journaledCount: 1 }, (disk) => disk.remove(FOLDER), 'lost'],
  ['a checkpointed log is deleted', { stopsCleanly: true }, (disk) => disk.remove(FOLDER), 'lost'],
  ['a checkpointed log is too short', { stopsCleanly: true }, cutToHalf, 'lost'],
  ['the last batch is damaged', {}, flipIn(SEGMENT, 'second'), 'damaged'],
  ['records are missing before those of the journal', { journaledCount: 8 }, cutToHalf, 'damaged'],
  [
    'the folder names another topic',
    { stopsCleanly: true },
    (disk) => disk.write(`${FOLDER}/partition.metadata`, OTHER_TOPIC),
    'damaged',
  ],
]

function openReplica(node) {
  const { directory } = open(node)
  directory.openLog('topic', id, 0, defaultLogConfig, { replicatedEpoch: 1 })
  return { lost: directory.hasLostRecords('topic', 0), damaged: directory.showsDamage('topic', 0) }
}

/** Starts the node while the disk refuses its call number `failing`. False if the start makes fewer calls. */
async function startWithFailure({ simulation, node }, failing, end) {
  let count = 0
  node.disk.fault = () => (++count === failing ? 'denied' : null)
  let directory = null
  try {
    directory = open(node).directory
    directory.openLog('topic', id, 0, defaultLogConfig, { replicatedEpoch: 1 })
  } catch (error) {
    if (count < failing || !(error instanceof DiskError || error.cause instanceof DiskError)) throw error
  }
  node.disk.fault = null
  if (end !== 'at once' && directory !== null) {
    await simulation.complete(directory.whenRecovered())
    await simulation.run(100)
  }
  if (end === 'at once') node.kill()
  else node.crash()
  node.restart()
  return count >= failing
}

for (const [title, history, damage, expected] of CASES) {
  for (const end of ['at once', 'after the other logs are open']) {
    await t.test(`${title}, and the process ends ${end}`, async (t) => {
      let failing = 0
      for (let isReached = true; isReached && failing < MAX_CALLS;) {
        const stopped = await stoppedNode(history)
        damage(new StoppedDisk(stopped.node), stopped.node)
        isReached = await startWithFailure(stopped, ++failing, end)
        assert.ok(openReplica(stopped.node)[expected], `call ${failing} has failed`)
      }
      t.ok(failing > 10 && failing < MAX_CALLS, `${failing} starts`)
    })
  }
}

await t.test('a crash alone leaves no note', async (t) => {
  const { node } = await stoppedNode({ journaledCount: 8 })
  t.strictSame(openReplica(node), { lost: false, damaged: false })
})
