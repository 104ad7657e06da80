// The coordinators of a broker, and where clients find them.

import { stateLimitOf } from '../config/state-limits.ts'
import { StateLimit } from '../network/clients/state-limit.ts'
import { createGroupServices, type GroupServices } from './group/group-services.ts'
import type { CoordinatorDependencies } from './runtime/dependencies.ts'
import { CoordinatorFinder } from './runtime/find-coordinator.ts'
import { createShareStateServices, type ShareStateServices } from './share/share-services.ts'
import type { AllocateBlock } from './transaction/producer-ids.ts'
import { createTransactionServices, type TransactionServices } from './transaction/transaction-services.ts'

export interface Coordinators
  extends Omit<GroupServices, 'groupTopic'>,
    Omit<TransactionServices, 'transactionTopic'>,
    Omit<ShareStateServices, 'shareTopic'> {
  readonly coordinators: CoordinatorFinder
  readonly coordinatorLimit: StateLimit
}

type Part = 'groupCoordinator' | 'transactionCoordinator' | 'shareCoordinator'

const LIMIT = 'milena.max.coordinator.bytes'

/** To be called before any replica becomes a leader, because coordinators learn only of later elections. */
export function createCoordinators(
  partsOf: (part: Part) => Omit<CoordinatorDependencies, 'stateLimit'>,
  allocateBlock: AllocateBlock,
): Coordinators {
  const { host, config, metadata } = partsOf('groupCoordinator')
  const stateLimit = new StateLimit(host.clock, LIMIT, stateLimitOf(LIMIT, config, host))
  const dependenciesOf = (part: Part): CoordinatorDependencies => ({ ...partsOf(part), stateLimit })
  const { groupTopic, ...groupServices } = createGroupServices(dependenciesOf('groupCoordinator'))
  const { transactionTopic, ...transactionServices } = createTransactionServices(
    dependenciesOf('transactionCoordinator'),
    groupServices.groups,
    allocateBlock,
  )
  const { shareTopic, ...shareServices } = createShareStateServices(dependenciesOf('shareCoordinator'))
  const coordinators = new CoordinatorFinder({
    timers: host.timers,
    topics: { group: groupTopic, transaction: transactionTopic, share: shareTopic },
    leaderOf: (topic, partition, listener) => {
      const leader = metadata.image.topics.partition(topic, partition)?.leader ?? -1
      const endPoint = metadata.image.brokers.get(leader)?.endPoints.find(({ name }) => name === listener)
      return endPoint === undefined ? undefined : { nodeId: leader, host: endPoint.host, port: endPoint.port }
    },
  })
  return { ...groupServices, ...transactionServices, ...shareServices, coordinators, coordinatorLimit: stateLimit }
}
