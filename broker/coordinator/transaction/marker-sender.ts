// Takes a transaction's marker to the leaders of its partitions, with one WriteTxnMarkers request for each other
// broker. Source: TransactionMarkerChannelManager.

import type { Host } from '../../../host/host.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { tagAddressedEpochs } from '../../network/peers/addressed-epochs.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { MarkerWriter } from './marker-writer.ts'
import type { TopicPartitions } from './transaction.ts'
import type { Marker } from './transaction-machine.ts'
import { noteResponse } from './transaction-rules.ts'

export interface MarkerSenderOptions {
  readonly host: Pick<Host, 'logger' | 'verify'>
  readonly router: PeerRouter
  readonly writer: Pick<MarkerWriter, 'write'>
  /** Whether the cluster has the partition at all. */
  readonly exists: (topic: string, index: number) => boolean
}

interface Target {
  readonly topic: string
  readonly index: number
}

/** The producer has moved on, or a later coordinator has written: there is nothing left for this marker to end. */
const FINAL: ReadonlySet<number> = new Set([ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.TRANSACTION_COORDINATOR_FENCED])

export class MarkerSender {
  readonly #options: MarkerSenderOptions

  constructor(options: MarkerSenderOptions) {
    this.#options = options
  }

  /** Local markers are appended before it returns. Resolves to the partitions that have to be tried again. */
  async writeAll(marker: Marker, partitions: TopicPartitions): Promise<TopicPartitions> {
    const { host, router } = this.#options
    const targets = [...partitions].flatMap(([topic, indexes]) => Array.from(indexes, (index) => ({ topic, index })))
    const left = new Map<string, Set<number>>()
    const byLeader = Map.groupBy(targets, ({ topic, index }) => router.leaderOf(topic, index))
    const writes = Array.from(byLeader, async ([leaderId, ofLeader]) => {
      const codes = await this.#send(marker, leaderId, ofLeader)
      for (const [place, { topic, index }] of ofLeader.entries()) {
        const isLeft = this.#isLeft(marker, topic, index, codes[place]!)
        host.verify?.((inspection) => noteResponse(inspection, marker, `${topic}-${index}`, !isLeft))
        if (isLeft) left.set(topic, (left.get(topic) ?? new Set()).add(index))
      }
    })
    await Promise.all(writes)
    return left
  }

  /** An error code for each target. */
  #send(marker: Marker, leaderId: number, targets: readonly Target[]): number[] | Promise<number[]> {
    const { router, writer } = this.#options
    const { committed: transactionResult, ...fields } = marker
    return router.toBroker(leaderId, {
      api: 'WriteTxnMarkers',
      local: () => Promise.all(targets.map(({ topic, index }) => writer.write(marker, topic, index))),
      request: () => {
        const byTopic = Map.groupBy(targets, ({ topic }) => topic)
        const topics = Array.from(byTopic, ([name, all]) => ({
          name,
          partitionIndexes: all.map(({ index }) => index),
          ...tagAddressedEpochs(all.map(({ index }) => router.leaderEpochOf(name, index))),
        }))
        return { markers: [{ ...fields, transactionResult, topics }] }
      },
      result: ({ markers }) => {
        const codes = new Map<string, number>()
        for (const { name, partitions } of markers[0]?.topics ?? []) {
          for (const { partitionIndex, errorCode } of partitions) codes.set(`${name}-${partitionIndex}`, errorCode)
        }
        return targets.map(({ topic, index }) => codes.get(`${topic}-${index}`) ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      },
      unavailable: () => targets.map(() => ErrorCode.NOT_LEADER_OR_FOLLOWER),
    })
  }

  /** Any other error is retried: giving up would leave the transaction open in that partition for ever. */
  #isLeft(marker: Marker, topic: string, index: number, errorCode: number): boolean {
    if (errorCode === ErrorCode.NONE) return false
    // Its topic has been deleted, and the records with it.
    if (!this.#options.exists(topic, index)) return false
    if (!FINAL.has(errorCode)) return true
    this.#options.host.logger.warn('transaction: a partition refuses a marker for good', {
      partition: `${topic}-${index}`,
      producerId: String(marker.producerId),
      producerEpoch: marker.producerEpoch,
      error: errorName(errorCode),
    })
    return false
  }
}
