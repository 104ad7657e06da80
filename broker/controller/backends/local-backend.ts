// The metadata log is on this node's disk, and the controller runs in this process. Other brokers may join through
// the controller's listener.

import { METADATA_COPY, METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { LocalChannel } from '../channel.ts'
import { Controller } from '../controller.ts'
import { LocalQuorum } from '../local-quorum.ts'
import { hasMetadataLog } from '../log-check.ts'
import type { MetadataBackend, NodeContext, NodeEndpoints, NodeStorage, OpenBackend } from './backend.ts'
import { exists, refuseMarkedDirectories } from './marker.ts'
import { beforeFirstRecord, Probation, refuseSuperseded } from './probation.ts'

export async function localBackend(node: NodeContext): Promise<MetadataBackend> {
  const { host, config } = node
  refuseMarkedDirectories(host.disk, config)
  const path = config.metadataDirPath
  const hasCopy = exists(host.disk, `${path}/${METADATA_COPY}`)
  const restored = hasCopy ? await (await import('./broker-copy.ts')).restoreFromCopy(node, path) : null
  return {
    isLocal: true,
    clusterIdForNewDirectories: async () => restored?.clusterId ?? null,
    async open(storage, endpoints) {
      restored?.removeCopy()
      return open(node, storage, endpoints)
    },
  }
}

export function openLocalQuorum(
  { config, nodeId }: NodeContext,
  { environment, metadata, first }: NodeStorage,
  { advertised, controllerListener }: NodeEndpoints,
): LocalQuorum {
  if (metadata === null) throw new Error('assertion: a controller has no metadata directory')
  return LocalQuorum.open({
    environment,
    directory: `${metadata.path}/${METADATA_LOG}`,
    nodeId,
    directoryId: metadata.directoryId,
    controllerEndpoint: controllerListener ?? { ...advertised[0]!, name: 'CONTROLLER' },
    cleanShutdown: metadata.wasCleanShutdown,
    setAside: first.setAside,
    segmentBytes: config.get('metadata.log.segment.bytes'),
  })
}

function open(node: NodeContext, storage: NodeStorage, endpoints: NodeEndpoints): OpenBackend {
  const { host, properties, hostOf, shutdownHooks, starvation } = node
  const { clusterId } = storage
  const { path } = storage.metadata!
  const { controllerListener: listener } = endpoints
  const directory = `${path}/${METADATA_LOG}`
  refuseSuperseded(host.disk, directory)
  if (listener !== null && !hasMetadataLog(host.disk, directory)) beforeFirstRecord(host.disk, directory)
  const quorum = openLocalQuorum(node, storage, endpoints)
  shutdownHooks.push(() => quorum.close())
  // The controller has its own configuration, because its image is ahead of the broker's.
  const controllerConfig = new BrokerConfig(properties)
  let peers: PrivateCalls | null = null
  const controller = new Controller({
    peers: () => peers,
    host: hostOf('controller'),
    quorum,
    clusterId,
    config: controllerConfig,
    starvation,
  })
  shutdownHooks.push(() => controller.close())
  const probation =
    listener && new Probation({ host: hostOf('controller'), controller, clusterId, directory, listener })
  shutdownHooks.push(() => probation?.close())
  return {
    ...(probation && { probation }),
    channel: new LocalChannel(host, controller),
    activeController: () => controller,
    usePeers(calls) {
      peers = calls
    },
    errorOf: (kind, reason) =>
      kind === 'unserved'
        ? new StorageFault(path, reason)
        : new StorageFault(directory, `cannot be written: ${reason}`),
  }
}
