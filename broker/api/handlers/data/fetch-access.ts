// Authorizes a Fetch: Read on each topic for a consumer, and ClusterAction for a follower. The catalog holds secrets,
// so its followers also have to prove that they are brokers. Every request checks the partitions that it visits, and a
// change of the ACLs makes it visit all, so a session outlives no permission.

import { CATALOG_TOPIC } from '../../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { FetchTarget } from '../../../data/fetch/fetch-target.ts'
import { dropRecords } from '../../../data/fetch/fetch-target.ts'
import { isKafka, runsWithout } from '../../../metadata/features.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import type { RequestContext } from '../handler.ts'

export type MayRead = (target: FetchTarget) => boolean

/** What a request says of its sender if it reads as a broker does. */
export interface BrokerClaim {
  readonly replicaId: number
  readonly proof: string | null
}

export const NOTHING_READABLE: MayRead = () => false

/** Null if the caller may read everything. */
export function fetchAccess(services: Services, context: RequestContext, claim: BrokerClaim | null): MayRead | null {
  const { topics } = services.metadata.image
  const isRestricted = services.authorizer.restricts(context.principal)
  if (!isRestricted && claim === null && topics.byName(CATALOG_TOPIC) === undefined) return null
  const access = new Access(services, context, 'Fetch')
  if (isRestricted && claim !== null && !access.checkCluster('clusterAction')) return NOTHING_READABLE
  return ({ partition, topic, topicId }) => {
    const name = partition?.topic ?? (topicId === ZERO_UUID ? topic : topics.byId(topicId)?.name)
    if (claim !== null) return name !== CATALOG_TOPIC || mayCopyCatalog(services, claim)
    return name === undefined || access.check('read', 'topic', name)
  }
}

/**
 * The fetches of release 0.8 and of Kafka have no proof. A Kafka broker that holds the catalog already serves it to
 * every client, so refusing it would only cost a replica.
 */
function mayCopyCatalog({ router: { proofs }, metadata: { image } }: Services, { replicaId, proof }: BrokerClaim) {
  if (proofs.accepts(proof) || runsWithout(image.brokers, 'signedProofs')) return true
  const { replicas = [], addingReplicas = [] } = image.topics.partition(CATALOG_TOPIC, 0) ?? {}
  return isKafka(image.brokers.get(replicaId)) && replicas.includes(replicaId) && !addingReplicas.includes(replicaId)
}

/** For a fetch that has waited while the ACLs changed, and for the targets that have woken during its wait. */
export function dropRevoked(targets: readonly FetchTarget[], mayRead: MayRead | null): void {
  for (const target of targets) {
    if (mayRead === null || mayRead(target)) continue
    dropRecords(target)
    target.deny()
  }
}
