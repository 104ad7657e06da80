// The metadata is kept by other nodes: Apache Kafka's KRaft controllers, or a Milena with a controller listener. This
// node has process.roles=broker, has no metadata log, and fetches all of the metadata at each start.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { controllersOf } from '../../config/controllers.ts'
import { RegistrationError } from '../../metadata/broker-lifecycle.ts'
import { ControllerUnavailable } from '../../metadata/controller-channel.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { RemoteChannel } from '../../network/peers/remote-channel.ts'
import type { MetadataBackend, NodeContext } from './backend.ts'
import { mark, refuseMarkedDirectories } from './marker.ts'

const RETRY_MS = 100

export function remoteBackend(node: NodeContext): MetadataBackend {
  const { host, properties, config, nodeId, shutdownHooks } = node
  refuseMarkedDirectories(host.disk, config, ['etcd'])
  const controllers = controllersOf(properties)
  const requestTimeoutMs = config.get('controller.quorum.request.timeout.ms')
  const { toControllers, interBroker } = node.listeners
  const security = node.peerSecurity(toControllers ?? interBroker)
  // Only a controller's own listener tells the cluster's id. A core that does without one is told by its node.
  const toldId = toControllers === null ? config.get('milena.cluster.id') : null
  const known = toldId === null ? undefined : { clusterId: toldId, leaderEpoch: 0 }
  const key = config.get('milena.core.listener.key')
  const channel = new RemoteChannel({ host, nodeId, controllers, requestTimeoutMs, security, key, known })
  shutdownHooks.push(() => channel.close())
  let asked = known && Promise.resolve(known.clusterId)
  const clusterId = () => {
    asked ??= waitForClusterId(node, channel)
    return asked
  }
  return {
    isLocal: false,
    asksOthersForClusterId: true,
    clusterIdForNewDirectories: clusterId,
    async open(storage) {
      const theirs = await clusterId()
      const copy = new (await import('./broker-copy.ts')).BrokerCopy(node, channel, storage)
      if (theirs !== storage.clusterId) {
        const found = `belongs to cluster ${storage.clusterId}, but the controllers are those of cluster ${theirs}`
        const advice = (await copy.objectIfFollowed()) ?? 'name its own controllers, or use an empty directory'
        throw new StorageFault(storage.first.path, `${found}: ${advice}`)
      }
      for (const { path } of storage.directories) mark(host.disk, path, 'brokerOnly')
      return {
        channel,
        copy,
        seen: copy.seen,
        activeController: () => null,
        errorOf: (kind, reason) => new RegistrationError(kind === 'unserved' ? `the cluster ${reason}` : reason),
      }
    },
  }
}

async function waitForClusterId({ config, hostOf, startup, shutdownHooks }: NodeContext, channel: RemoteChannel) {
  const host = hostOf('metadata')
  const outage = new OutageLog(host, { failing: 'waiting for a controller', recovered: 'a controller was reached' })
  let isStopped = false
  shutdownHooks.push(() => {
    isStopped = true
  })
  const ask = async (): Promise<string> => {
    for (;;) {
      try {
        return await channel.askClusterId()
      } catch (error) {
        if (isStopped || !(error instanceof ControllerUnavailable)) throw error
        outage.failed(error.message)
      }
      await sleep(host.timers, RETRY_MS)
    }
  }
  const clusterId = await startup.wait('a controller', () => outage.problem, ask())
  outage.succeeded()
  const wanted = config.get('milena.cluster.id') ?? clusterId
  if (wanted === clusterId) return clusterId
  const found = `the controllers are those of cluster ${clusterId}, but CLUSTER_ID or milena.cluster.id is ${wanted}`
  throw new RegistrationError(`${found}: correct or unset it`)
}
