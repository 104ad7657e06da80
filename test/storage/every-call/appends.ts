// The scenarios that append: across rolls with fsyncs of the segments, through a journal that fills up, and in whole
// blocks on a disk at its limit.

import { strict as assert } from 'node:assert'
import type { Scenario } from '../../sim/every-call.ts'
import { batchOf, by, StoredLog } from './stored-log.ts'

/** A producer's batch with this sequence has one record, which gets the same offset. */
const textAt = (sequence: number, size: number): string => `k=${String(sequence).padEnd(size, '.')}`
const batchAt = (sequence: number, size: number): Uint8Array => batchOf(textAt(sequence, size), by(1n, sequence))

/** The log has what was acknowledged, and its producer can go on by sending its last batch again. */
async function checkAppended(stored: StoredLog, log: StoredLog['log'], acknowledgedCount: number, size: number) {
  const count = log.logEndOffset
  assert.ok(count >= acknowledgedCount, `${log.directory} has ${count} of ${acknowledgedCount} acknowledged records`)
  const expected = Array.from({ length: count }, (_, at) => `${at}:${textAt(at, size)}`)
  assert.deepEqual(await stored.records(log), expected)
  assert.deepEqual(
    [count === 0 || log.isRetry(batchAt(count - 1, size)), log.isRetry(batchAt(count, size))],
    [true, false],
  )
}

export const roll: Scenario = {
  name: 'roll',
  async prepare(seed) {
    const size = 300
    const stored = await new StoredLog(seed, { segmentBytes: 800 }).open()
    let count = 0
    const operate = async () => {
      for (; count < 5; count++) {
        stored.leaderEpoch = 1 + count
        await stored.append(batchAt(count, size))
      }
      await stored.simulation.complete(stored.directory.persistRecoveryPoint(stored.log))
    }
    return stored.trial(operate, async () => {
      const { log } = stored
      await checkAppended(stored, log, count, size)
      for (let offset = 0; offset < log.logEndOffset; offset++) assert.equal(log.epochForOffset(offset), 1 + offset)
      await stored.checkSound()
    })
  },
}

export const journal: Scenario = {
  name: 'journal',
  async prepare(seed) {
    const size = 1500
    const stored = new StoredLog(seed, {}, { journalSize: 16_384, journalAfterSyncs: 0 })
    stored.partitionCount = 2
    await stored.open()
    const counts = [0, 0]
    let journalRecordCount: number | null = null
    const operate = async () => {
      for (let step = 0; step < 14; step++) {
        const partition = step < 3 ? 0 : step % 2
        await stored.append(batchAt(counts[partition]!, size), stored.logs[partition])
        counts[partition]!++
        await stored.simulation.run(step === 0 ? 2000 : 5)
      }
      journalRecordCount = stored.directory.journalRecordCount
      await stored.simulation.complete(stored.directory.close(1))
    }
    return stored.trial(operate, async ([fault]) => {
      if (fault === 'kill') assert.notEqual(journalRecordCount, 0, 'the journal is used')
      for (const [partition, log] of stored.logs.entries()) await checkAppended(stored, log, counts[partition]!, size)
      await stored.checkSound()
    })
  },
}

export const wholeBlocks: Scenario = {
  name: 'wholeBlocks',
  async prepare(seed) {
    const size = 2100
    const stored = new StoredLog(seed, { segmentBytes: 9000 }, { journalSize: 65_536, journalAfterSyncs: 0 })
    Object.assign(stored.node.disk.options, { blockSize: 512, limitBytesPerMs: 125_000 })
    const { log, simulation } = await stored.open()
    log.listener = { mayDefer: () => true, onWritten() {}, onDurable() {}, onFailed() {} }
    let count = 0
    let splitCount = 0
    const appendUpTo = async (end: number) => {
      for (; count < end; count++) {
        await stored.append(batchAt(count, size))
        if (log.segments.at(-1)!.output.deferred?.position % 512 === 0) splitCount++
      }
    }
    await appendUpTo(1)
    await simulation.run(2000)
    let isComplete = false
    const operate = async () => {
      await appendUpTo(7)
      count = 6
      await simulation.complete(log.truncateLater(count, () => {}))
      await appendUpTo(10)
      isComplete = true
    }
    return stored.trial(operate, async ([fault]) => {
      if (fault === 'kill' && isComplete) assert.ok(splitCount >= 5, `only ${splitCount} appends were split`)
      await checkAppended(stored, stored.log, count, size)
      await stored.checkSound()
    })
  },
}
