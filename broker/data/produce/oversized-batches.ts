// Writes a batch of the broker's own that exceeds its topic's size limits, wherever the partition is led. A dead letter
// needs this: the cluster has accepted its record under the limits of another topic, and must not lose it now.
// Replicas and consumers need nothing special, because a fetch always returns its first batch whole.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { bytes, int16, int32, uuid, versions } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { type LogConfig, UNLIMITED } from '../../../storage/log/log-config.ts'
import { type PrivateCalls, privateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'
import { ACKS_ALL } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import { LocalProduce, PRODUCE_TIMEOUT_MS, type ProduceRoute } from './produce-to-leader.ts'

const AppendOversized = privateCall(
  'AppendOversized',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), partition: int32(), batch: bytes() },
  { errorCode: int16() },
)

export class OversizedBatches {
  readonly #route: ProduceRoute
  readonly #calls: PrivateCalls

  constructor(route: ProduceRoute, calls: PrivateCalls) {
    this.#route = route
    this.#calls = calls
    calls.serve(AppendOversized, ({ topicId, partition, batch }) => {
      const topicData = [{ name: '', topicId, partitionData: [{ index: partition, records: new Uint8Array(batch) }] }]
      const request = { transactionalId: null, acks: ACKS_ALL, timeoutMs: PRODUCE_TIMEOUT_MS, topicData }
      return new Promise<{ errorCode: number }>((resolve) => new OversizedProduce(route, resolve).start(request))
    })
  }

  /** As `produceToLeader`. A leader that runs Kafka or an older release keeps to the topic's limits. */
  async produce(topic: string, partition: number, batch: Uint8Array): Promise<number> {
    const { metadata, router } = this.#route
    const request = { topicId: metadata.image.topics.byName(topic)?.id ?? ZERO_UUID, partition, batch }
    const response = await this.#calls.attempt(router.leaderOf(topic, partition), AppendOversized, request)
    if (response === UNKNOWN_CALL) return ErrorCode.MESSAGE_TOO_LARGE
    return response?.errorCode ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  }
}

/** `segment.bytes` still applies, because a follower that runs Kafka refuses a larger batch. */
export function withoutMessageLimits(config: LogConfig): LogConfig {
  return { ...config, maxMessageBytes: UNLIMITED, maxDecompressedMessageBytes: UNLIMITED }
}

class OversizedProduce extends LocalProduce {
  protected override rulesOf({ log }: Partition): LogConfig {
    return withoutMessageLimits(log.config)
  }
}
