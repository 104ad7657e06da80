// DescribeCluster (60), v0–2. KIP-700, KIP-919 (endpoint type, v1), KIP-1073 (fenced brokers, v2). A listener describes
// only its own kind of endpoint: brokers or controllers. Version 0 can only ask for brokers, and has no error code for
// a mismatch.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { Access } from '../../../security/acl/access.ts'
import type { ControlServices } from '../../services.ts'
import { OPERATIONS_NOT_ASKED } from '../authorized-operations.ts'
import { isOwnTool, withNodeRacks } from '../client-view.ts'
import { controlHandler, type RequestContext } from '../handler.ts'
import { shownControllerId } from './shown-controller.ts'

const BROKERS = 1
const CONTROLLERS = 2
const NAMES: Readonly<Record<number, string>> = { [BROKERS]: 'BROKER', [CONTROLLERS]: 'CONTROLLER' }

export const describeCluster = controlHandler('DescribeCluster', (services, request, context) => {
  const { listener, apiVersion } = context
  const { endpointType } = request
  const own = services.controllerListeners.some(({ name }) => name === listener) ? CONTROLLERS : BROKERS
  if (endpointType !== own) return wrongType(own, endpointType, apiVersion)
  const nodes =
    own === CONTROLLERS
      ? controllersOf(services, listener)
      : {
          controllerId: shownControllerId(services, listener),
          brokers: brokersOf(services, context, request.includeFencedBrokers),
        }
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    endpointType,
    clusterId: services.clusterId,
    ...nodes,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? new Access(services, context, 'DescribeCluster').clusterOperations()
      : OPERATIONS_NOT_ASKED,
  }
})

/**
 * A node knows the other voters' addresses only for its first controller listener. At any other it names itself as the
 * controller, as a broker does, and passes the requests on. It does the same while no voter is the controller, because
 * Kafka's admin client would not ask again, and would wait until its call times out.
 */
function controllersOf({ voters, controllerListeners, controller, nodeId }: ControlServices, listener: string) {
  const own = controllerListeners.find(({ name }) => name === listener)!
  const isFirst = own === controllerListeners[0]
  const listed = isFirst ? voters() : []
  const isListed = (id: number) => listed.some((voter) => voter.nodeId === id)
  const namesItself = !isFirst || (listed.length > 0 && !isListed(controller.controllerId))
  const needsOwn = listed.length === 0 || (namesItself && !isListed(nodeId))
  const known = needsOwn ? [...listed, { ...own, nodeId }] : listed
  return {
    controllerId: namesItself ? nodeId : controller.controllerId,
    brokers: known.map(({ nodeId: brokerId, host, port }) => ({ brokerId, host, port, rack: null, isFenced: false })),
  }
}

function brokersOf({ metadata }: ControlServices, context: RequestContext, includeFenced: boolean) {
  const shown = Array.from(metadata.image.brokers.values()).filter(({ fenced }) => !fenced || includeFenced)
  const rows = shown.flatMap(({ id, endPoints, rack, fenced }) => {
    const endPoint = endPoints.find(({ name }) => name === context.listener)
    return endPoint === undefined
      ? []
      : [{ nodeId: id, host: endPoint.host, port: endPoint.port, rack, isFenced: fenced }]
  })
  const listed = isOwnTool(context) ? rows : withNodeRacks(rows, metadata.image.brokers)
  return listed.map(({ nodeId, ...row }) => ({ brokerId: nodeId, ...row }))
}

function wrongType(own: number, wanted: number, apiVersion: number) {
  const name = NAMES[wanted]
  const mismatch = apiVersion === 0 ? ErrorCode.INVALID_REQUEST : ErrorCode.MISMATCHED_ENDPOINT_TYPE
  const at = `The request was sent to an endpoint of type ${NAMES[own]}`
  return {
    throttleTimeMs: 0,
    errorCode: name === undefined ? ErrorCode.UNSUPPORTED_ENDPOINT_TYPE : mismatch,
    errorMessage:
      name === undefined ? `Unsupported endpoint type ${wanted}` : `${at}, but we wanted an endpoint of type ${name}`,
    clusterId: '',
    brokers: [],
  }
}
