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
  const { controllerListener } = services
  const own = listener === controllerListener?.name ? CONTROLLERS : BROKERS
  if (endpointType !== own) return wrongType(own, endpointType, apiVersion)
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    endpointType,
    clusterId: services.clusterId,
    controllerId: own === CONTROLLERS ? services.controller.controllerId : shownControllerId(services, listener),
    brokers: own === CONTROLLERS ? controllersOf(services) : brokersOf(services, context, request.includeFencedBrokers),
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? new Access(services, context, 'DescribeCluster').clusterOperations()
      : OPERATIONS_NOT_ASKED,
  }
})

function controllersOf({ voters, controllerListener, nodeId }: ControlServices) {
  const controllers = voters.length > 0 ? voters : [{ ...controllerListener!, nodeId }]
  return controllers.map(({ nodeId: brokerId, host, port }) => ({ brokerId, host, port, rack: null, isFenced: false }))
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
