// The search for the next sound batch behind damage.

import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { findSound } from '../../../storage/segment/batch-checks.ts'
import { openLog } from '../logs.ts'

t.test('values that look like headers of old messages cost no reads', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node)
  const records = Array.from({ length: 2000 }, (_, index) => {
    const counters = Buffer.alloc(32)
    for (let at = 0; at < counters.length; at += 8) counters.writeBigInt64BE(BigInt(1 + ((index * 31 + at) % 2000)), at)
    return { key: null, value: index % 2 === 0 ? counters : Buffer.alloc(32) }
  })
  const batch = buildBatch({ timestamp: 1_767_225_600_000, records })
  for (let count = 0; count < 2; count++) log.append(batch.slice(), 0, 'client')
  log.requestSync()
  await simulation.run(100)
  const segment = log.segments[0]!
  // The length of the first batch.
  node.disk.flipBit(segment.path('.log'), 8, 0)

  let readCount = 0
  node.disk.fault = (operation) => {
    if (operation === 'read') readCount++
    return null
  }
  const found = runBlocking(findSound(segment, { position: 0, offset: 0 }, segment.size, 4000))
  t.strictSame(found, { position: batch.length, offset: 2000 })
  t.ok(readCount < 10, `${readCount} reads`)
})
