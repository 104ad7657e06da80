// The metadata log is on this node's disk, and the controller runs in this process. Other brokers may join through
// the controller's listener.

import { claimDirectory } from '../../../storage/directory/claimed-directory.ts'
import { readMetaProperties } from '../../../storage/directory/meta-properties.ts'
import { LOCK, METADATA_COPY, METADATA_LOG } from '../../../storage/file-names.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { LocalChannel } from '../channel.ts'
import { Controller } from '../controller.ts'
import { LocalQuorum } from '../log/local-quorum.ts'
import { hasMetadataLog } from '../log/log-check.ts'
import type { MetadataBackend, NodeContext, NodeEndpoints, NodeStorage, OpenBackend } from './backend.ts'
import { exists } from './marker.ts'
import { readCopyFile, replacedName } from './metadata-copy.ts'
import { findLocalLog, finishReplacement, isBeingReplaced } from './recovery/local-log.ts'
import { recoverAtStart } from './recovery/plan.ts'
import { statesOfNode } from './recovery/sources.ts'
import { SeenMetadata } from './seen-metadata.ts'
import { refusalError } from './start/case.ts'
import type { NodeFacts } from './start/facts.ts'
import { decideStart } from './start/rule.ts'
import { beforeFirstRecord, isSuperseded, StartupCheck } from './startup-check.ts'

export async function localBackend(node: NodeContext, facts: NodeFacts): Promise<MetadataBackend> {
  const { host, config } = node
  const path = config.metadataDirPath
  const placedId = exists(host.disk, `${path}/${METADATA_COPY}`) ? await restorePlacedCopy(node) : null
  if (isBeingReplaced(host.disk, path)) {
    const lock = host.disk.lock(`${path}/${LOCK}`)
    try {
      finishReplacement(host, path)
    } finally {
      lock.release()
    }
  }
  return {
    isLocal: true,
    clusterIdForNewDirectories: async () => placedId,
    open: (storage, endpoints) => open(node, facts, storage, endpoints),
  }
}

/** Recovers from a broker's copy that the operator has put beside the log. Resolves to the cluster's id. */
async function restorePlacedCopy({ hostOf, config, nodeId }: NodeContext): Promise<string> {
  const host = hostOf('metadata')
  const { disk } = host
  const path = config.metadataDirPath
  const file = `${path}/${METADATA_COPY}`
  const copy = readCopyFile(host, file)
  const clusterId = copy?.mark.clusterId
  if (copy?.mark.controllers === undefined || clusterId === undefined) {
    throw new StorageFault(file, "is damaged, or is not from a broker of one controller: use another broker's copy")
  }
  const ownId = readMetaProperties(disk, path)?.clusterId ?? clusterId
  if (ownId !== clusterId) {
    throw new StorageFault(file, `is of cluster ${clusterId}, but its directory is of ${ownId}: use an empty directory`)
  }
  const { lock } = claimDirectory(host, path, { clusterId, nodeId })
  try {
    const states = [{ name: file, copy, applied: copy.mark }, ...statesOfNode(host, config)]
    await recoverAtStart(host, findLocalLog(host, path, clusterId), states)
    disk.rename(file, `${path}/${replacedName(copy.mark)}`)
    disk.syncDirectory(path)
  } finally {
    lock.release()
  }
  return clusterId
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

async function open(
  node: NodeContext,
  facts: NodeFacts,
  storage: NodeStorage,
  endpoints: NodeEndpoints,
): Promise<OpenBackend> {
  const { host, config, properties, hostOf, shutdownHooks, starvation } = node
  const { clusterId } = storage
  const { path } = storage.metadata!
  const { controllerListener: listener } = endpoints
  const directory = `${path}/${METADATA_LOG}`
  const log = { exists: hasMetadataLog(host.disk, directory), isSuperseded: isSuperseded(host.disk, directory) }
  const step = decideStart(facts, { kind: 'own log', ...log })
  if (step.action === 'refuse') throw refusalError(step)
  if (step.action === 'create' && listener !== null) beforeFirstRecord(host.disk, directory)
  const seen = new SeenMetadata(node, storage, true)
  let peers: PrivateCalls | null = null
  const startController = (): Controller => {
    const quorum = openLocalQuorum(node, storage, endpoints)
    shutdownHooks.push(() => quorum.close())
    // The controller has its own configuration, because its image is ahead of the broker's.
    const own = { host: hostOf('controller'), config: new BrokerConfig(properties) }
    const started = new Controller({ ...own, peers: () => peers, quorum, clusterId, starvation })
    shutdownHooks.push(() => started.close())
    return started
  }
  const hookCount = shutdownHooks.length
  let controller = startController()
  // The log is older than this node's other files. Nothing has been served from it yet.
  if (!seen.accepts(controller.image)) {
    for (const stop of shutdownHooks.splice(hookCount).reverse()) await stop()
    await recoverAtStart(hostOf('metadata'), findLocalLog(host, path, clusterId), statesOfNode(host, config))
    controller = startController()
  }
  const startupCheck =
    listener && new StartupCheck({ host: hostOf('controller'), controller, clusterId, directory, listener })
  shutdownHooks.push(() => startupCheck?.close())
  return {
    ...(startupCheck && { startupCheck, staleReason: () => startupCheck.staleReason }),
    seen,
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
