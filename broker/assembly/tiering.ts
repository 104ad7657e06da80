// Starts tiered storage and a restore from its bucket. Only a broker with remote.log.storage.system.enable loads them.

import type { Host } from '../../host/host.ts'
import { StoreError } from '../../host/object-store.ts'
import { every } from '../../host/scheduling/every.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { BROKER, type LocalClient } from '../api/local-client/local-client.ts'
import type { Services } from '../api/services.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { Catalog } from '../coordinator/catalog/catalog.ts'
import { CatalogUnavailable } from '../coordinator/catalog/entries.ts'
import { topicAnnotations } from '../metadata/controller-annotations.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { DISTANT_PRODUCER_IDS } from '../metadata/mirrored-topics.ts'
import {
  isRehearsal,
  isUnconfirmed,
  PRODUCER_ID_GAP,
  RestoreError,
  restoreProgress,
} from '../metadata/restore-progress.ts'
import type { DefineQueue } from '../tiering/restore/queue-restore.ts'
import type { Restore, Restored } from '../tiering/restore/restore.ts'
import type { Tiering } from '../tiering/tiering.ts'
import { type CatalogAndKeys, type Replication, startReplicas } from './replication.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

const REMINDER_MS = 3_600_000

type Loaded = typeof import('../tiering/tiering.ts') & typeof import('../tiering/restore/restore.ts')
let loaded: Loaded | null = null

/** A simulation calls this first, because an import takes real time and would make a seed's run irreproducible. */
export async function loadTiering(): Promise<Loaded> {
  loaded ??= { ...(await import('../tiering/tiering.ts')), ...(await import('../tiering/restore/restore.ts')) }
  return loaded
}

/** Runs before the replicas take their roles, because a tiered one may have to wait for the catalog. */
export async function startTiering(
  { config, hostOf, shutdownHooks }: NodeSetup,
  { clusterId }: LogStorage,
  { metadata }: ControlPlane,
  { replicas, calls, leadership }: Replication,
  { catalog }: CatalogAndKeys,
): Promise<Tiering | null> {
  shutdownHooks.push(remindOfConfirmation(hostOf('tiering'), metadata))
  if (!config.get('remote.log.storage.system.enable')) return null
  const { Tiering } = await loadTiering()
  const confirmBackupCoordinator = async (): Promise<boolean> => {
    const partition = replicas.partition(CATALOG_TOPIC, 0)
    return partition !== undefined && (await leadership.confirm(partition))
  }
  const host = hostOf('tiering')
  const tiering = new Tiering({ host, config, metadata, catalog, calls, confirmBackupCoordinator, clusterId, replicas })
  shutdownHooks.push(() => tiering.stop())
  replicas.tiers = tiering
  return tiering
}

/** Any leader of the catalog can restore a queue, even if it has had no reason to load the service. */
export function queueDefinerOnDemand(services: Services): DefineQueue {
  let define: DefineQueue | undefined
  return async (order, validateOnly) => {
    define ??= (await import('../../service/queues/restore/define.ts')).queueDefiner(services)
    await define(order, validateOnly)
  }
}

/** Metadata that was rolled back is a restore too, so this does not depend on a bucket. Returns what stops it. */
function remindOfConfirmation({ logger, timers }: Host, metadata: ControlPlane['metadata']): () => void {
  const remind = (): void => {
    if (!isUnconfirmed(metadata.image.configs)) return
    logger.warn('restore: retention and other deletions are on hold until you run milena backups confirm')
  }
  remind()
  const reminders = every(timers, REMINDER_MS, remind)
  return () => reminders.cancel()
}

const wantsRestore = (config: NodeSetup['config']): boolean =>
  config.get('milena.remote.restore') || config.get('milena.remote.read.only')

/** A node that ignored the request would look like the restored cluster, and have none of its records. */
export function refuseIgnoredRestore(node: NodeSetup, { metadata: { image } }: ControlPlane): void {
  if (!node.config.get('milena.remote.restore') || restoreProgress(image) !== null || wasRestored(image)) return
  if (node.config.role.isControllerOnly)
    throw new RestoreError('a restore needs a node that is both a broker and the controller')
  if (image.topics.size === 0) return
  const advice =
    'to restore, give all nodes new directories, and keep the old directories; ' +
    'to go on with this cluster, remove milena.remote.restore'
  throw new RestoreError(`this node belongs to a cluster that has topics and was not restored; ${advice}`)
}

/** Release 0.3 has left no annotations, but only the gap in the producer ids. */
function wasRestored({ topics, configs, nextProducerId }: MetadataImage): boolean {
  if (nextProducerId >= PRODUCER_ID_GAP && nextProducerId < DISTANT_PRODUCER_IDS) return true
  return [...topics.values()].some(({ name }) => topicAnnotations(configs, name).isRestored)
}

/** Runs before the registration, because a restore cannot begin once a second node has registered. */
export function refuseDuringRestore({ config, nodeId }: NodeSetup, control: ControlPlane): void {
  const { image } = control.metadata
  if (isRehearsal(image.configs) && !config.get('milena.remote.read.only')) {
    throw new RestoreError(
      'this data is that of a rehearsal: set milena.remote.read.only=true, or use empty directories',
    )
  }
  if (!isRehearsal(image.configs) && config.get('milena.remote.read.only') && image.topics.size > 0) {
    throw new RestoreError('milena.remote.read.only needs empty directories, and no cluster to join')
  }
  if (restoreProgress(image) !== null || !wantsRestore(config) || image.topics.size > 0) return
  // On etcd, a registered node that was running would be the controller.
  const isAlone = control.etcd !== undefined || [...image.brokers.values()].every(({ id }) => id === nodeId)
  if (isAlone && control.activeController() !== null) return
  throw new RestoreError('another node has started first; if it restores the cluster, start this one when it is ready')
}

/** Whether a restore is to begin, or has yet to write a part of the state. */
export const writesRestore = ({ config }: NodeSetup, { metadata: { image } }: ControlPlane): boolean =>
  restoreProgress(image) !== null || (wantsRestore(config) && image.topics.size === 0)

/** Whether this start is to restore the metadata and the catalog. A cluster that has topics is never overwritten. */
export function restoresState({ host, config }: NodeSetup, { metadata: { image } }: ControlPlane): boolean {
  const progress = restoreProgress(image)
  if (progress !== null || !wantsRestore(config)) return progress?.step === 'state'
  if (image.topics.size > 0)
    host.logger.info('the cluster is restored already; another restore needs empty directories')
  return image.topics.size === 0
}

/** Starts only the replicas and the catalog, so that no other part acts on a half-restored state. */
export async function restoreState(node: NodeSetup, storage: LogStorage, control: ControlPlane, parts: Replication) {
  const { config, hostOf, shutdownHooks } = node
  const catalog = new Catalog({ host: hostOf('catalog'), config, metadata: control.metadata, ...parts })
  shutdownHooks.push(() => catalog.close())
  parts.replicas.tiers = { admits: ({ topic }) => topic === CATALOG_TOPIC, onReconfigured() {}, forget() {} }
  await startReplicas(storage, control, parts)
  // The bucket has all that a missing log has held.
  parts.replicas.acceptLosses(parts.replicas.placement.missing.all)
  await control.unfence()
  return await restoring(node, storage, control, catalog, (restore) => restore.writeState(parts.replicas))
}

/** Before the listeners serve, because a client that found no committed offset would reset its position. */
export function restoreGroups(
  node: NodeSetup,
  storage: LogStorage,
  control: ControlPlane,
  { services, localClient }: { services: Services; localClient: LocalClient },
  restored: Restored | null,
): Promise<void> {
  const { catalog, groups, shareState, delay } = services
  return restoring(node, storage, control, catalog, (restore) =>
    restore.writeGroups({ client: localClient.as(BROKER), groups, shareState, moves: delay.moves }, restored),
  )
}

async function restoring<Result>(
  { config, hostOf, masterKey: master, startup }: NodeSetup,
  { clusterId }: LogStorage,
  { metadata, activeController }: ControlPlane,
  catalog: Catalog,
  step: (restore: Restore) => Promise<Result>,
): Promise<Result> {
  const controller = activeController()
  if (controller === null || !config.get('remote.log.storage.system.enable')) {
    throw new RestoreError('a restore needs a node that is the controller and has tiered storage')
  }
  const { Restore } = await loadTiering()
  const host = hostOf('tiering')
  const ending = new AbortController()
  try {
    const restore = new Restore({
      host,
      config,
      metadata,
      controller,
      catalog,
      master,
      clusterId,
      signal: ending.signal,
    })
    return await startup.wait('the restore', () => restore.progress, step(restore))
  } catch (error) {
    const isExpected = error instanceof StoreError || error instanceof CatalogUnavailable
    throw isExpected ? new RestoreError(error.message) : error
  } finally {
    ending.abort()
  }
}
