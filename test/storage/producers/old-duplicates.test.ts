// A retry that is older than a producer's last five batches is a duplicate only if the log knows that it has stored it.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { errorName } from '../../../protocol/error-codes.ts'
import { setBaseOffset, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Log } from '../../../storage/log/log.ts'
import { DIRECTORY, openLog } from '../logs.ts'
import { keepLastBatches } from './kafka-snapshots.ts'

const NOW = 1_767_225_600_000
const SEQUENCE_COUNT = 2 ** 31
const OUT_OF_ORDER = 'OUT_OF_ORDER_SEQUENCE_NUMBER'

/** Two records. */
function batch(sequence: number, producerEpoch = 0, timestamp = NOW): Uint8Array {
  const records = [0, 1].map(() => ({ key: null, value: null }))
  return buildBatch({ records, timestamp, producerId: 1n, producerEpoch, baseSequence: sequence % SEQUENCE_COUNT })
}

function send(log: Log, sequence: number, epoch = 0, timestamp = NOW): string {
  const { errorCode, duplicate, baseOffset } = log.append(batch(sequence, epoch, timestamp), 0, 'client')
  if (errorCode !== 0) return errorName(errorCode)
  if (!duplicate) return 'appended'
  return baseOffset < 0 ? 'old duplicate' : `duplicate of ${baseOffset}`
}

/** Appends the batches from sequence `first` up to `end`. */
function fill(log: Log, first: number, end: number, epoch = 0): void {
  for (let sequence = first; sequence < end; sequence += 2) {
    const outcome = send(log, sequence, epoch)
    if (outcome !== 'appended') throw new Error(`sequence ${sequence}: ${outcome}`)
  }
}

function start() {
  const simulation = simulate(1)
  const node = simulation.node('a')
  return { simulation, node, log: openLog(node) }
}

t.test('sequences before the first that the log has seen are not duplicates', async (t) => {
  const { log } = start()
  fill(log, 10, 30)
  t.same(
    [0, 8, 9, 10, 18, 19, 20, 32].map((sequence) => send(log, sequence)),
    [
      OUT_OF_ORDER,
      OUT_OF_ORDER,
      OUT_OF_ORDER,
      'old duplicate',
      'old duplicate',
      OUT_OF_ORDER,
      'duplicate of 10',
      OUT_OF_ORDER,
    ],
  )
  t.equal(log.logEndOffset, 20)
})

t.test('the stored sequences continue over the wrap', async (t) => {
  const { log } = start()
  fill(log, SEQUENCE_COUNT - 5, SEQUENCE_COUNT + 15)
  t.same(
    [-7, -5, -1, 3, 17].map((distance) => send(log, SEQUENCE_COUNT + distance)),
    [OUT_OF_ORDER, 'old duplicate', 'old duplicate', 'old duplicate', OUT_OF_ORDER],
  )
})

t.test('a new epoch starts the count again', async (t) => {
  const { log } = start()
  fill(log, 0, 40)
  fill(log, 0, 12, 1)
  t.equal(send(log, 0), 'INVALID_PRODUCER_EPOCH')
  t.equal(send(log, 0, 1), 'old duplicate')
  t.equal(send(log, 20, 1), OUT_OF_ORDER)
  t.equal(send(log, SEQUENCE_COUNT - 2, 1), OUT_OF_ORDER)
})

t.test('a gap that a producer leaves after it has expired is not stored, also in a replay', async (t) => {
  const { simulation, node, log } = start()
  fill(log, 0, 20)
  log.producers.removeExpired(NOW)
  t.equal(log.producers.removeExpired(NOW + 2 * 86_400_000), 1)
  fill(log, 24, 44)
  const outcomes = (log: Log) => [20, 22, 24].map((sequence) => send(log, sequence))
  t.same(outcomes(log), [OUT_OF_ORDER, OUT_OF_ORDER, 'old duplicate'])
  await simulation.run(10)
  node.kill()
  node.restart()
  t.same(outcomes(openLog(node)), [OUT_OF_ORDER, OUT_OF_ORDER, 'old duplicate'])
})

t.test('a follower that copies a compacted log knows only what follows the last gap', async (t) => {
  const { log } = start()
  for (const sequence of [0, 2, 8, 10, 12, 14, 16, 18]) {
    const copy = batch(sequence)
    setBaseOffset(viewOf(copy), 0, sequence)
    t.equal(log.appendAsFollower(copy).errorCode, 0)
  }
  t.same([send(log, 4), send(log, 8)], [OUT_OF_ORDER, 'old duplicate'])
})

t.test('batches that are truncated or rolled back are no longer stored', async (t) => {
  const { simulation, node, log } = start()
  fill(log, 10, 30)
  log.roll()
  fill(log, 30, 60)
  await simulation.run(10)
  log.truncateTo(24)
  t.same([send(log, 8), send(log, 10), send(log, 36)], [OUT_OF_ORDER, 'old duplicate', OUT_OF_ORDER])

  node.disk.fault = (operation) => (operation === 'write' ? 'full' : null)
  fill(log, 34, 38)
  await simulation.run(1)
  node.disk.fault = null
  await simulation.run(200)
  t.same([send(log, 8), send(log, 10), send(log, 34)], [OUT_OF_ORDER, 'old duplicate', 'appended'])
})

t.test('the count survives a restart after its batches are deleted', async (t) => {
  const { simulation, node, log } = start()
  fill(log, 10, 30)
  log.roll()
  fill(log, 30, 32)
  await simulation.run(10)
  log.close()
  node.host.disk.remove(`${DIRECTORY}/00000000000000000000.log`)
  node.restart()
  const again = openLog(node, {}, { cleanShutdown: true, recoveryPoint: 22, logStartOffset: 20 })
  t.same([send(again, 8), send(again, 10), send(again, 30)], [OUT_OF_ORDER, 'old duplicate', 'duplicate of 20'])
})

t.test('the last five batches keep their offsets after their segment is deleted', async (t) => {
  const { simulation, node, log } = start()
  fill(log, 0, 12)
  log.roll()
  fill(log, 12, 14)
  await simulation.run(10)
  node.kill()
  node.restart()
  node.host.disk.remove(`${DIRECTORY}/00000000000000000000.log`)
  const again = openLog(node, {}, { recoveryPoint: 12, logStartOffset: 12 })
  const outcomes = (...sequences: number[]) => sequences.map((sequence) => send(again, sequence))
  const duplicates = (...offsets: number[]) => offsets.map((offset) => `duplicate of ${offset}`)
  t.strictSame(outcomes(2, 4, 6, 8, 10, 12), ['old duplicate', ...duplicates(4, 6, 8, 10, 12)], 'after a restart')
  again.truncateTo(12)
  t.strictSame(outcomes(0, 2, 4, 6, 8, 10), ['old duplicate', ...duplicates(2, 4, 6, 8, 10)], 'after a truncation')
})

t.test('a snapshot without count entries, as Kafka writes it, is completed from the log', async (t) => {
  const { node, log } = start()
  fill(log, 10, 30)
  log.close()
  keepLastBatches(node, 20)
  node.restart()
  const again = openLog(node, {}, { cleanShutdown: true, recoveryPoint: 20 })
  t.same([send(again, 8), send(again, 10)], [OUT_OF_ORDER, 'old duplicate'])
})

t.test('a later producer that was given the same id is not told that its records are stored', async (t) => {
  const { log } = start()
  fill(log, 0, 20)
  t.same([send(log, 0, 0, NOW + 60_000), send(log, 0, 0, NOW + 600_000)], ['old duplicate', OUT_OF_ORDER])
  t.equal(send(log, 0, 1, NOW + 600_000), 'appended', 'and goes on in a new epoch')
})
