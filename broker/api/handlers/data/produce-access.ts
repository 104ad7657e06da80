// Authorizes a Produce request: Write on each topic, and on the transactional id if a batch is transactional.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../../protocol/internal-topics.ts'
import type { ProduceRequest } from '../../../../protocol/messages/data/produce.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { TopicErrors } from '../../../data/produce/produce.ts'
import { hasTransactionalBatch } from '../../../data/produce/produced-records.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import type { RequestContext } from '../handler.ts'

/** Null if every topic may be written. */
export function deniedTopics(services: Services, request: ProduceRequest, context: RequestContext): TopicErrors | null {
  const { topicData, transactionalId } = request
  const { image } = services.metadata
  const access = new Access(services, context, 'Produce')
  const { isRestricted } = access
  if (isRestricted && transactionalId !== null && hasTransactionalBatch(request)) {
    if (!access.check('write', 'transactionalId', transactionalId)) {
      return new Map(topicData.map((topic) => [topic, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED]))
    }
  }
  let denied: Map<(typeof topicData)[number], number> | null = null
  for (const topic of topicData) {
    const name = topic.topicId === ZERO_UUID ? topic.name : image.topics.byId(topic.topicId)?.name
    let errorCode: number = ErrorCode.NONE
    // An unknown id could become known, unchecked, while the transaction is being verified.
    if (name === undefined) errorCode = isRestricted ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.NONE
    else if (!mayWrite(services, access, name, transactionalId)) errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    if (errorCode === ErrorCode.NONE) continue
    denied ??= new Map()
    denied.set(topic, errorCode)
  }
  return denied
}

/** A broker that writes to a reserved topic sends its proof in place of a transactional id. */
function mayWrite({ router }: Services, access: Access, topic: string, transactionalId: string | null): boolean {
  const isOwn = isReservedTopic(topic) && router.proofs.accepts(transactionalId)
  return isOwn ? access.checkCluster('clusterAction') : access.check('write', 'topic', topic)
}
