// The metadata log is on this node's disk, and the controller runs in this process. Other brokers may join through
// the controller's listener.

import { METADATA_LOG } from '../../storage/file-names.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { LocalChannel } from '../controller/channel.ts'
import { Controller } from '../controller/controller.ts'
import { LocalQuorum } from '../controller/local-quorum.ts'
import type { MetadataHome, NodeContext, NodeEndpoints, NodeStorage, OpenHome } from './home.ts'
import { refuseBrokerOnlyDirectories } from './marker.ts'

export function localHome(node: NodeContext): MetadataHome {
  refuseBrokerOnlyDirectories(node.host.disk, node.config)
  return {
    isLocal: true,
    clusterIdForNewDirectories: async () => null,
    open: async (storage, endpoints) => open(node, storage, endpoints),
  }
}

function open(node: NodeContext, storage: NodeStorage, { advertised, controllerListener }: NodeEndpoints): OpenHome {
  const { host, properties, config, nodeId, hostOf, shutdownHooks } = node
  const { environment, metadata, clusterId } = storage
  if (metadata === null) throw new Error('assertion: a controller has no metadata directory')
  const directory = `${metadata.path}/${METADATA_LOG}`
  const quorum = LocalQuorum.open({
    environment,
    directory,
    nodeId,
    directoryId: metadata.directoryId,
    controllerEndpoint: controllerListener ?? { ...advertised[0]!, name: 'CONTROLLER' },
    cleanShutdown: metadata.wasCleanShutdown,
    segmentBytes: config.get('metadata.log.segment.bytes'),
  })
  shutdownHooks.push(() => quorum.close())
  // The controller has its own configuration, because its image is ahead of the broker's.
  const controllerConfig = new BrokerConfig(properties)
  const controller = new Controller({ host: hostOf('controller'), quorum, clusterId, config: controllerConfig })
  shutdownHooks.push(() => controller.close())
  return {
    channel: new LocalChannel(host, controller),
    activeController: () => controller,
    errorOf: (kind, reason) =>
      kind === 'unserved'
        ? new StorageFault(metadata.path, reason)
        : new StorageFault(directory, `cannot be written: ${reason}`),
  }
}
