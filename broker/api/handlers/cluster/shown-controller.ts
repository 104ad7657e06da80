// The controller id in Metadata and DescribeCluster responses of a broker. Clients send admin requests there, so it has
// to be a broker that they can reach; any broker will do, since all forward. Kafka names a random one.

import type { ControlServices } from '../../services.ts'

export function shownControllerId({ controller, metadata, nodeId }: ControlServices, listener: string): number {
  const { brokers } = metadata.image
  if (brokers.endpoint(controller.controllerId, listener) !== undefined) return controller.controllerId
  const ids = brokers.endpoints(listener).map((endpoint) => endpoint.nodeId)
  return ids.length === 0 ? nodeId : Math.min(...ids)
}
