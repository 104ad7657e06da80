// A partition's folder that has lost its partition.metadata in an unclean stop.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { replaceFile } from '../../../storage/checkpoint.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { append, DIRECTORY, openDirectory, TOPIC_ID } from '../logs.ts'

/** Returns the log end offset after a start with this recovery point checkpoint. */
async function endOffsetWith(checkpoint: string): Promise<number> {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const open = () => openDirectory(node, { journalSize: 0 }).openLog('topic', TOPIC_ID, 0, defaultLogConfig)
  const log = open()
  append(log)
  log.requestSync()
  await simulation.run(100)
  node.kill()
  const { disk } = node.restart()
  disk.remove(`${DIRECTORY}/partition.metadata`)
  replaceFile(disk, '/data', 'recovery-point-offset-checkpoint', checkpoint)
  return open().logEndOffset
}

t.test('a log that was never fsynced may be of an earlier topic, so it is set aside', async (t) => {
  t.equal(await endOffsetWith('0\n1\ntopic 0 0\n'), 0)
})

t.test('a log that was fsynced keeps its records', async (t) => {
  t.equal(await endOffsetWith('0\n1\ntopic 0 1\n'), 1)
})

t.test('so does a log whose recovery point is unknown, because the checkpoint is damaged', async (t) => {
  t.equal(await endOffsetWith('0\n1\ntopic 0 x\n'), 1)
})
