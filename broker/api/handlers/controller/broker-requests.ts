// Requests that brokers send to the controller on their own behalf: AlterPartition (56), BrokerRegistration (62),
// BrokerHeartbeat (63), AllocateProducerIds (67), AssignReplicasToDirs (73), and Fetch (1) and FetchSnapshot (59) of
// the metadata log. KIP-497, KIP-500, KIP-595, KIP-630, KIP-730, KIP-858.

import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import * as log from '../../../controller/log/log-fetch.ts'
import { type ControllerApi, NotCommitted } from '../../../metadata/controller-channel.ts'
import type { ControlServices } from '../../services.ts'
import { controlHandler } from '../handler.ts'

function decided<Name extends ControllerApi>(name: Name, notController: ResponseInputOf<Name>) {
  const handle = async ({ activeController }: ControlServices, request: RequestOf<Name>) => {
    try {
      return (await activeController()?.send(name, request)) ?? notController
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error
      return notController
    }
  }
  return { name, handle }
}

const NOT_CONTROLLER = { throttleTimeMs: 0, errorCode: ErrorCode.NOT_CONTROLLER }

export const brokerRegistration = decided('BrokerRegistration', NOT_CONTROLLER)
export const brokerHeartbeat = decided('BrokerHeartbeat', {
  ...NOT_CONTROLLER,
  isCaughtUp: false,
  shouldShutDown: false,
})
export const allocateProducerIds = decided('AllocateProducerIds', {
  ...NOT_CONTROLLER,
  producerIdStart: 0n,
  producerIdLen: 0,
})
export const alterPartition = decided('AlterPartition', { ...NOT_CONTROLLER, topics: [] })
export const assignReplicasToDirs = decided('AssignReplicasToDirs', { ...NOT_CONTROLLER, directories: [] })

const isForeign = (services: ControlServices, { clusterId }: { readonly clusterId: string | null }): boolean =>
  clusterId !== null && clusterId !== services.clusterId

/** Whether it proves anything that this caller has ClusterAction. */
const isVerified = ({ config }: ControlServices, principal: string): boolean =>
  principal !== 'User:ANONYMOUS' &&
  Boolean(config.get('authorizer.class.name')) &&
  !config.get('allow.everyone.if.no.acl.found')

export const fetchMetadataLog = controlHandler('Fetch', (services, request, { principal }) => {
  const controller = services.activeController()
  controller?.observers.onRequest?.(request, isVerified(services, principal))
  if (isForeign(services, request)) return { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID, responses: [] }
  if (controller === null) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, responses: [] }
  return log.serveFetch(services.host, controller, request)
})

export const fetchSnapshot = controlHandler('FetchSnapshot', (services, request) => {
  const controller = services.activeController()
  if (isForeign(services, request)) return { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID, topics: [] }
  if (controller === null) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, topics: [] }
  return log.fetchSnapshot(controller, request)
})
