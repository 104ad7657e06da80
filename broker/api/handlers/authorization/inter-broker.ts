// Guards of the requests between nodes. All need ClusterAction, on whichever listener they arrive.

import type { ApiName, RequestOf } from '../../../../protocol/apis.ts'
import type { HandlerResponse } from '../handler.ts'
import { CLUSTER_DENIED, type Guard, onCluster } from './guard.ts'

const { errorCode } = CLUSTER_DENIED

function clusterAction<Name extends ApiName>(response: HandlerResponse<Name>): Guard<Name> {
  return onCluster<Name>('clusterAction', () => response)
}

export const envelope = clusterAction<'Envelope'>({ errorCode })
export const fetchMetadataLog = clusterAction<'Fetch'>({ errorCode, responses: [] })
export const fetchSnapshot = clusterAction<'FetchSnapshot'>({ errorCode, topics: [] })
export const brokerRegistration = clusterAction<'BrokerRegistration'>({ errorCode })
export const brokerHeartbeat = clusterAction<'BrokerHeartbeat'>({ errorCode, isCaughtUp: false, shouldShutDown: false })
export const alterPartition = clusterAction<'AlterPartition'>({ errorCode, topics: [] })
export const assignReplicasToDirs = clusterAction<'AssignReplicasToDirs'>({ errorCode, directories: [] })
export const allocateProducerIds = clusterAction<'AllocateProducerIds'>({
  errorCode,
  producerIdStart: 0n,
  producerIdLen: 0,
})

/** The five APIs of the share coordinator report an error for each partition, with their own further `fields`. */
function shareStateDenied<Fields extends object>(fields: Fields) {
  return ({ topics }: Pick<RequestOf<'DeleteShareGroupState'>, 'topics'>) => ({
    results: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partition, ...CLUSTER_DENIED, ...fields })),
    })),
  })
}

export const initializeShareGroupState = onCluster<'InitializeShareGroupState'>('clusterAction', shareStateDenied({}))
export const writeShareGroupState = onCluster<'WriteShareGroupState'>('clusterAction', shareStateDenied({}))
export const deleteShareGroupState = onCluster<'DeleteShareGroupState'>('clusterAction', shareStateDenied({}))
export const readShareGroupState = onCluster<'ReadShareGroupState'>(
  'clusterAction',
  shareStateDenied({ stateEpoch: 0, startOffset: 0n, stateBatches: [] }),
)
export const readShareGroupStateSummary = onCluster<'ReadShareGroupStateSummary'>(
  'clusterAction',
  shareStateDenied({ stateEpoch: 0, leaderEpoch: 0, startOffset: 0n }),
)
