// The coordinators of a broker, and where clients find them.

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
}

/** To be called before any replica becomes a leader, because coordinators learn only of later elections. */
export function createCoordinators(
  dependenciesOf: (part: 'groupCoordinator' | 'transactionCoordinator' | 'shareCoordinator') => CoordinatorDependencies,
  allocateBlock: AllocateBlock,
): Coordinators {
  const dependencies = dependenciesOf('groupCoordinator')
  const { host, metadata } = dependencies
  const { groupTopic, ...groupServices } = createGroupServices(dependencies)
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
  return { ...groupServices, ...transactionServices, ...shareServices, coordinators }
}
