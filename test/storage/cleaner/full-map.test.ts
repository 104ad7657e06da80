// Rounds of compaction whose offset map is full before the dirty records end.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { cleanLog } from '../../../storage/cleaner/clean-log.ts'
import { cleanable } from '../../../storage/cleaner/cleanable.ts'
import { Pace } from '../../../storage/cleaner/pace.ts'
import { CLEANER, openLog, readAllOffsets } from '../logs.ts'

const KEY_COUNT = 200

t.test('a tombstone beyond the end of the map stays for as long as its record does', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node, { deleteRetentionMs: 0 })
  const append = (key: string, value: Uint8Array | null) =>
    log.append(buildBatch({ timestamp: 1, records: [{ key: Buffer.from(key), value }] }), 0, 'client')
  for (let index = 0; index < KEY_COUNT; index++) append(`key ${index}`, Uint8Array.of(1))
  append('key 0', null)
  log.roll()
  log.requestSync()
  await simulation.run(1000)
  log.updateHighWatermark(log.logEndOffset)
  const neverAborted = () => false
  const pace = new Pace(node.host, () => CLEANER.maxBytesPerSecond, neverAborted)
  // The first round would give the tombstone its delete horizon, and the second would remove it.
  for (let round = 0; round < 2; round++) {
    const target = cleanable(log, node.host.clock.now())!
    const cleaning = cleanLog(log.integrity.environment, target, { ...CLEANER, mapSize: 1 }, pace)
    t.ok((await simulation.complete(cleaning)).endOffset < KEY_COUNT)
    await simulation.run(1000)
  }
  t.strictSame(readAllOffsets(log), [...Array(KEY_COUNT + 1).keys()])
})
