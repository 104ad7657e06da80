// Leader hints (KIP-951): the id and endpoint of the leader of a partition that is not led here, so that the client can
// retry without a Metadata request. Sent from Produce v10 and Fetch v16.

import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { Services } from '../../services.ts'
import { withNodeRacks } from '../client-view.ts'

export interface CurrentLeader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

const NOBODY: CurrentLeader = { leaderId: -1, leaderEpoch: -1 }

export function currentLeader(services: Services, name: string, topicId: string, index: number): CurrentLeader {
  const { topics } = services.metadata.image
  const topic = topicId === ZERO_UUID ? topics.byName(name) : topics.byId(topicId)
  const partition = topic?.partitions[index]
  return partition === undefined ? NOBODY : { leaderId: partition.leader, leaderEpoch: partition.leaderEpoch }
}

/** The endpoints of these brokers on the listener that the client used. */
export function leaderEndpoints(services: Services, listener: string, leaderIds: ReadonlySet<number>) {
  const { brokers } = services.metadata.image
  const endpoints = Array.from(leaderIds).flatMap((id) => brokers.endpoint(id, listener) ?? [])
  return withNodeRacks(endpoints, brokers)
}
