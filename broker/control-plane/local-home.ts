// The metadata log is on this node's disk, and the controller runs in this process. Other brokers may join through
// the controller's listener.

import { METADATA_LOG } from '../../storage/file-names.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { LocalChannel } from '../controller/channel.ts'
import { Controller } from '../controller/controller.ts'
import { LocalQuorum } from '../controller/local-quorum.ts'
import type { MetadataHome, NodeContext, NodeEndpoints, NodeStorage, OpenHome } from './home.ts'
import { refuseMarkedDirectories } from './marker.ts'

export function localHome(node: NodeContext): MetadataHome {
  refuseMarkedDirectories(node.host.disk, node.config)
  return {
    isLocal: true,
    clusterIdForNewDirectories: async () => null,
    open: async (storage, endpoints) => open(node, storage, endpoints),
  }
}

export function openLocalQuorum(
  { config, nodeId }: NodeContext,
  { environment, metadata }: NodeStorage,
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
    segmentBytes: config.get('metadata.log.segment.bytes'),
  })
}

function open(node: NodeContext, storage: NodeStorage, endpoints: NodeEndpoints): OpenHome {
  const { host, properties, hostOf, shutdownHooks, starvation } = node
  const { clusterId } = storage
  const quorum = openLocalQuorum(node, storage, endpoints)
  const { path } = storage.metadata!
  shutdownHooks.push(() => quorum.close())
  // The controller has its own configuration, because its image is ahead of the broker's.
  const controllerConfig = new BrokerConfig(properties)
  const controller = new Controller({
    host: hostOf('controller'),
    quorum,
    clusterId,
    config: controllerConfig,
    starvation,
  })
  shutdownHooks.push(() => controller.close())
  return {
    channel: new LocalChannel(host, controller),
    activeController: () => controller,
    errorOf: (kind, reason) =>
      kind === 'unserved'
        ? new StorageFault(path, reason)
        : new StorageFault(`${path}/${METADATA_LOG}`, `cannot be written: ${reason}`),
  }
}
