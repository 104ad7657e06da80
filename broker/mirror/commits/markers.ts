// Finds out how a producer's last transaction has ended in the copied partitions that this broker leads. The producer
// state says where to look, and only the marker itself counts as a commit.

import { responseError } from '../../../client/errors.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchProducerEpoch, batchProducerId, isControl, isEmptyBatch } from '../../../protocol/records/batch.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import { type ReadDone, STALE_READ } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import { lastOffsetOf, type ProducerEntry } from '../../../storage/producers/producer-entry.ts'
import { readMarker } from '../../../storage/producers/producer-state.ts'
import type { ReadableLog } from '../../replication/partition.ts'
import type { MirrorContext } from '../context.ts'
import { copiedProducerId } from '../copy/batches.ts'
import { problemOf } from '../problems.ts'
import type { Answer, Question } from './calls.ts'

const READ_SIZE = 256 * 1024
/** For each search in a partition. One that ends at this limit proves nothing. */
const MAX_READS = 256
const INCOMPLETE: Answer = { isComplete: false, endings: [] }

interface ProducerBatch {
  readonly offset: number
  readonly epoch: number
  readonly isMarker: boolean
  readonly isCommit: boolean
  readonly isEmpty: boolean
}

export async function findMarkers({ host, replicas }: MirrorContext, question: Question): Promise<Answer> {
  const { producerId, producerEpoch, partitions } = question
  const budget = new TimeBudget(host, 'bulk', 'finding copied markers')
  const endings: Answer['endings'][number][] = []
  try {
    for (const { topicId, index } of partitions) {
      if (budget.isOver) await budget.next()
      const partition = replicas.partitionById(topicId, index)
      if (partition?.isLeader) await budget.run(partition.log.producers.loading())
      if (!partition?.isLeader) return INCOMPLETE
      const entry = partition.log.producers.state.find(copiedProducerId(producerId))
      if (entry === undefined) continue
      const isOpen = entry.currentTransactionFirstOffset >= 0
      const isTransactional = isOpen || entry.coordinatorEpoch >= 0
      // In transaction version 2 a marker has the epoch after that of its records.
      const recordsEpoch = lastOffsetOf(entry) >= 0 ? entry.epoch : entry.epoch - 1
      if (!isTransactional || recordsEpoch < producerEpoch) continue
      const { log } = partition
      const commit = !isOpen && recordsEpoch === producerEpoch ? await lastCommit(log, entry) : null
      // A raised marker may also be that of the next producer, whose transaction wrote nothing to this partition.
      const isRaised = commit !== null && entry.epoch > producerEpoch
      const endsEpoch = isRaised && (await epochOfRecordsBefore(log, entry, commit.offset)) === producerEpoch
      endings.push({ topicId, isCommitted: commit !== null, markerEpoch: entry.epoch, endsEpoch })
    }
  } catch (error) {
    host.logger.warn('the markers of a copied transaction cannot be read', { problem: problemOf(host.logger, error) })
    return INCOMPLETE
  }
  return { isComplete: true, endings }
}

/** Null also if retention or compaction has removed the marker. */
async function lastCommit(log: ReadableLog, entry: Readonly<ProducerEntry>): Promise<ProducerBatch | null> {
  let offset = Math.max(await searchStart(log, entry), log.earliestOffset)
  for (let count = 0; count < MAX_READS && offset < log.writtenEndOffset; count++) {
    const { batches, nextOffset } = await readBatches(log, entry, offset)
    const marker = batches.find(({ isMarker, epoch }) => isMarker && epoch === entry.epoch)
    if (marker !== undefined) return marker.isCommit ? marker : null
    offset = nextOffset
  }
  return null
}

/** Null unless the producer's last batch before this offset has records. Searches backwards in growing ranges. */
async function epochOfRecordsBefore(log: ReadableLog, entry: Readonly<ProducerEntry>, markerOffset: number) {
  let last: ProducerBatch | undefined
  for (let end = markerOffset, span = 1, count = 0; last === undefined && end > log.earliestOffset; span *= 4) {
    const start = Math.max(end - span, log.earliestOffset)
    for (let offset = start; offset < end;) {
      if (++count > MAX_READS) return null
      const { batches, nextOffset } = await readBatches(log, entry, offset)
      last = batches.findLast((batch) => batch.offset < markerOffset) ?? last
      offset = nextOffset
    }
    end = start
  }
  return last === undefined || last.isMarker || last.isEmpty ? null : last.epoch
}

/** The producer's batches in one read. */
function readBatches(log: ReadableLog, { key }: Readonly<ProducerEntry>, offset: number) {
  const producerId = BigInt(key)
  const read = (done: ReadDone) => log.read(offset, READ_SIZE, log.writtenEndOffset, true, done)
  return readOnce(read, (errorCode, slices, _size, nextOffset) => {
    const outcome = nextOffset === STALE_READ ? ErrorCode.OFFSET_NOT_AVAILABLE : errorCode
    if (outcome !== ErrorCode.NONE) throw responseError({ errorCode: outcome }, `${log.topic}-${log.partition}`)
    const batches: ProducerBatch[] = []
    for (const { bytes, view, position, baseOffset } of eachBatch(slices)) {
      if (batchProducerId(view, position) !== producerId) continue
      const isMarker = isControl(view, position)
      const isCommit = isMarker && readMarker(bytes, view, position)?.isAbort === false
      const epoch = batchProducerEpoch(view, position)
      batches.push({ offset: baseOffset, epoch, isMarker, isCommit, isEmpty: isEmptyBatch(view, position) })
    }
    return { batches, nextOffset }
  })
}

/** A snapshot of the producer state keeps the timestamp of the last marker, but not its offset. */
async function searchStart(log: ReadableLog, entry: Readonly<ProducerEntry>): Promise<number> {
  if (entry.lastMarkerOffset >= 0) return entry.lastMarkerOffset
  const found = await log.offsetForTimestamp(entry.lastTimestamp)
  return Math.max(found?.offset ?? 0, lastOffsetOf(entry) + 1)
}
