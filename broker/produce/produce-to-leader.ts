// Writes one batch of the broker's own, such as dead letters, to a partition wherever it is led, with acks=all.

import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { brokerProof } from '../metadata/broker-proof.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { isReservedTopic } from '../metadata/internal-topics.ts'
import type { Router } from '../peers/router.ts'
import { ACKS_ALL } from '../replication/leader.ts'
import { Produce, type ProduceContext } from './produce.ts'

const TIMEOUT_MS = 20_000

export interface ProduceRoute extends ProduceContext {
  readonly router: Router
  readonly metadata: { readonly image: MetadataImage }
}

/** Resolves to an error code. After an error the batch may have been appended all the same. */
export async function produceToLeader(route: ProduceRoute, name: string, index: number, records: Uint8Array) {
  const topicId = route.metadata.image.topics.byName(name)?.id ?? ZERO_UUID
  const topicData = [{ name, topicId, partitionData: [{ index, records }] }]
  const request = { transactionalId: null, acks: ACKS_ALL, timeoutMs: TIMEOUT_MS, topicData }
  return route.router.toLeader(name, index, {
    api: 'Produce',
    local: () => new Promise<number>((resolve) => new LocalProduce(route, resolve).start(request)),
    request: () => ({ ...request, transactionalId: proofFor(route, name) }),
    result: errorCodeOf,
    unavailable: () => ErrorCode.NOT_LEADER_OR_FOLLOWER,
  })
}

/** Another broker accepts a write to a reserved topic only with this broker's proof. */
function proofFor({ metadata, router }: ProduceRoute, topic: string): string | null {
  return isReservedTopic(topic) ? brokerProof(metadata.image, router.nodeId) : null
}

class LocalProduce extends Produce {
  readonly #done: (errorCode: number) => void

  constructor(context: ProduceContext, done: (errorCode: number) => void) {
    super(context, ACKS_ALL, apis.Produce.maxVersion)
    this.#done = done
  }

  protected override mayWriteInternal(topic: string): boolean {
    return isReservedTopic(topic)
  }

  protected override onDone(): void {
    this.#done(errorCodeOf(this))
  }

  protected override onBug(): void {
    this.#done(ErrorCode.UNKNOWN_SERVER_ERROR)
  }
}

interface Results {
  readonly responses: readonly { readonly partitionResponses: readonly { readonly errorCode: number }[] }[]
}

function errorCodeOf({ responses }: Results): number {
  return responses[0]?.partitionResponses[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
}
