// Creates the replicas, the coordinators and the catalog, registers the broker, and starts the replicas.

import { DiskError } from '../../host/disk.ts'
import type { Services } from '../api/services.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { serveSpace } from '../controller/balance/space-report.ts'
import { HAND_OVER_LIMIT_MS, URGENT_HAND_OVER_LIMIT_MS } from '../controller/decision.ts'
import { Catalog } from '../coordinator/catalog/catalog.ts'
import { type Coordinators, createCoordinators } from '../coordinator/coordinators.ts'
import { MovesStore } from '../coordinator/moves/moves-store.ts'
import type { CreateTopics } from '../coordinator/runtime/internal-topic.ts'
import { MovedRecords } from '../delivery/delay/moved-records.ts'
import { RetentionHolds } from '../delivery/share/dead-letters/retention-holds.ts'
import { ExpiryWatch } from '../delivery/share/expiry/expiry-watch.ts'
import { ClockWatch } from '../network/peers/clock/clock-watch.ts'
import { PrivateCalls } from '../network/peers/private-calls.ts'
import { type PulledCalls, pullCalls } from '../network/peers/pulled-calls.ts'
import { PeerRouter } from '../network/peers/router.ts'
import { type Events, eventOfNode } from '../problems/events.ts'
import { createReplicaManager } from '../replication/create-replicas.ts'
import type { Health } from '../replication/health/health.ts'
import { handOverToAny } from '../replication/leader/hand-over-requests.ts'
import { LeadershipCheck } from '../replication/leader/leadership-check.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import { appliesRetention } from '../replication/retention/retention-role.ts'
import { startUrgentRetention } from '../replication/retention/urgent-retention.ts'
import { Encryption } from '../security/encryption/encryption.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

export interface Replication {
  readonly replicas: ReplicaManager
  readonly router: PeerRouter
  readonly calls: PrivateCalls
  readonly leadership: LeadershipCheck
  readonly coordinators: Coordinators
  readonly createTopics: CreateTopics
  readonly holds: RetentionHolds
  readonly expiryWatch: ExpiryWatch
  readonly moves: MovesStore
  readonly moved: MovedRecords
}

export type CatalogAndKeys = Pick<Services, 'catalog' | 'encryption'>

/** Replicas follow the image, and coordinators the replicas: all of them are there before the first image is. */
export function createReplicas(
  node: NodeSetup,
  storage: LogStorage,
  control: ControlPlane,
  events: Events,
  pulled: PulledCalls | null,
): Replication {
  const { config, nodeId, hostOf, shutdownHooks, listeners, peerSecurity } = node
  const { channel, metadata, sender } = control
  const host = hostOf('replicas')
  const listener = listeners.interBroker
  const { proofs } = control.lifecycle
  const router = new PeerRouter({ host, nodeId, metadata, proofs, listener, security: peerSecurity(listener) })
  shutdownHooks.push(() => router.close())
  metadata.subscribe((_image, delta) => router.onBrokersChanged(delta.changedBrokers))
  const calls = new PrivateCalls({ router, listener, pulled })
  if (pulled === null && listeners.toControllers !== null) {
    const pulling = pullCalls(host, nodeId, control, calls)
    shutdownHooks.push(() => pulling.stop())
  }
  control.usePeers(calls)
  const { directories, offlineReasons } = storage
  serveSpace(host, config, directories, calls)
  const peers = { channel, router, calls, sender }
  const replicas = createReplicaManager({ host, config, metadata, ...peers, directories, offlineReasons })
  shutdownHooks.push(() => replicas.stop())
  replicas.recovery.onUncleanElection = () => events.add(eventOfNode('unclean_election', nodeId), 1)
  const retaining = { clock: host.clock, config, replicas, space: storage.environment.space }
  storage.environment.appliesRetention = (log) => appliesRetention(retaining, log)
  const createTopics: CreateTopics = (request) => channel.send('CreateTopics', request)
  const leadership = new LeadershipCheck(host.timers, metadata, calls)
  const coordinators = createCoordinators(
    (part) => ({ host: hostOf(part), config, metadata, replicas, router, leadership, createTopics }),
    () => channel.send('AllocateProducerIds', sender()),
  )
  shutdownHooks.push(() => coordinators.shareCoordinator.close())
  shutdownHooks.push(() => coordinators.groups.close())
  shutdownHooks.push(() => coordinators.transactions.close())
  const shareParts = { ...coordinators, host: hostOf('shares'), nodeId, metadata, replicas, calls }
  const holds = new RetentionHolds(shareParts)
  shutdownHooks.push(() => holds.stop())
  storage.environment.heldOffset = (log) => holds.heldOffset(log)
  const expiryWatch = new ExpiryWatch(shareParts)
  shutdownHooks.push(() => expiryWatch.stop())
  storage.environment.openOffset = (log) => expiryWatch.heldOffset(log)
  const moves = new MovesStore({ host, config, metadata, replicas, calls, createTopics })
  shutdownHooks.push(() => moves.close())
  const moved = new MovedRecords({ host, metadata, replicas, calls })
  shutdownHooks.push(() => moved.stop())
  storage.environment.moves = moved
  return { replicas, router, calls, leadership, coordinators, createTopics, holds, expiryWatch, moves, moved }
}

/** Registers with the controller. At a stop, the controlled shutdown runs while the replicas still work. */
export async function register(storage: LogStorage, control: ControlPlane, { replicas }: Replication) {
  const { lifecycle } = control
  replicas.onDirectoryOffline = () => lifecycle.report()
  const previous = control.metadata.image.brokers.get(control.sender().brokerId)
  replicas.placement.missing.previous = previous
  const registeredEpoch = Number(previous?.epoch)
  replicas.recovery.wasCleanRestart = storage.directories.every((one) => one.previousBrokerEpoch === registeredEpoch)
  await control.register().catch((error: unknown) => {
    // The controller refuses a broker without a log directory, but its error code does not say why.
    if (!storage.directories.every(({ isOffline }) => isOffline)) throw error
    throw new DiskError('failed', storage.directories.map(({ path }) => path).join(','), 'no log directory is online')
  })
  // Read at the stop, because the broker may have registered again by then.
  storage.life.brokerEpoch = () => (replicas.mayLackRecords ? -1 : Number(lifecycle.brokerEpoch))
}

/** The catalog and the keys in it, both idle until their first use. Needs a current image; logs need the ciphers. */
export function createCatalog(
  node: NodeSetup,
  storage: LogStorage,
  { channel: controller, metadata }: ControlPlane,
  replication: Replication,
): CatalogAndKeys {
  const { config, hostOf, masterKey: master, shutdownHooks } = node
  const { replicas, calls, createTopics } = replication
  const catalog = new Catalog({ host: hostOf('catalog'), config, metadata, replicas, calls, createTopics })
  shutdownHooks.push(() => catalog.close())
  const host = hostOf('encryption')
  const directories = storage.directories.filter(({ isOffline }) => !isOffline).map(({ path }) => path)
  const encryption = new Encryption({
    host,
    config,
    metadata,
    controller,
    catalog,
    replicas,
    calls,
    master,
    directories,
  })
  shutdownHooks.push(() => encryption.stop())
  storage.environment.ciphers = encryption
  return { catalog, encryption }
}

/** Needs the registration. The assembly awaits its `check` before the broker is unfenced, and so before it leads. */
export function watchClock(node: NodeSetup, { first }: LogStorage, { metadata }: ControlPlane, { calls }: Replication) {
  const { host, clock, nodeId, shutdownHooks } = node
  const watch = new ClockWatch({ host, clock, nodeId, metadata, calls, directory: first.path })
  shutdownHooks.push(() => watch.stop())
  return watch
}

/**
 * Runs after the registration, which moves every leader epoch: coordinators would otherwise load their logs twice.
 * Resolves when all recovered records are on disk; no client may see them earlier.
 */
export async function startReplicas(
  { directories }: LogStorage,
  { metadata }: ControlPlane,
  { replicas }: Replication,
) {
  metadata.subscribe((image, delta) => replicas.apply(image, delta))
  await replicas.start(metadata.image)
  for (const directory of directories) await directory.whenRecovered()
}

/** Comes after the unfencing, so that its hook runs before the controlled shutdown, while heartbeats are still sent. */
export function handOverAtStop(
  { hostOf, shutdownHooks }: NodeSetup,
  control: ControlPlane,
  { replicas, sessionless }: Services,
  health: Health,
): void {
  const { metadata, channel } = control
  shutdownHooks.push(async () => {
    // The health check would drop a stalled follower from the ISR during the wait, and might leave no successor.
    health.stop()
    // Without a controller, as when a whole cluster stops, a follower that has ended stays in the ISR.
    const limitMs = () => (channel.controllerId < 0 ? URGENT_HAND_OVER_LIMIT_MS : HAND_OVER_LIMIT_MS)
    if (metadata.haltReason === null) await handOverToAny(hostOf('replicas'), [...replicas.partitions()], limitMs)
    if (!control.isAlone) await sessionless.drain(() => channel.controllerId >= 0)
  })
}

export function freeFullFollowers(
  node: NodeSetup,
  { environment }: LogStorage,
  { replicas, calls }: Replication,
): void {
  const timer = startUrgentRetention({ host: node.host, replicas, space: environment.space, calls })
  node.shutdownHooks.push(() => timer.cancel())
}
