// Opens the log directories, and starts the background work on them.

import { within } from '../../host/scheduling/sleep.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import { LogCleaner } from '../../storage/cleaner/log-cleaner.ts'
import { LogTrimmer } from '../../storage/cleaner/log-trimmer.ts'
import { createStorageEnvironment } from '../../storage/environment.ts'
import { Scrubber } from '../../storage/scrub/scrubber.ts'
import { cleanerSettings } from '../config/cleaner-settings.ts'
import { votersOf } from '../config/controllers.ts'
import { scrubSettings } from '../config/scrub-settings.ts'
import { setAsideRetentionMs } from '../config/set-aside-retention.ts'
import { stateLimitOf } from '../config/state-limits.ts'
import type { MetadataBackend, NodeStorage } from '../controller/backends/backend.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { readSavedTime } from '../network/peers/clock/saved-time.ts'
import { Events, eventOfNode } from '../problems/events.ts'
import { markRunning, markStopped } from '../problems/running-mark.ts'
import { rememberDirs } from '../replication/log-dirs/known-dirs.ts'
import { openLogDirs } from '../replication/log-dirs/open-log-dirs.ts'
import type { AuditLog } from '../security/audit/audit-log.ts'
import type { NodeSetup } from './setup.ts'

/** A disk that hangs must not keep the other directories from being closed. */
const EVENTS_STOP_MS = 2000
/** A voter's etcd ends when a write fails, and takes 64 MB at a time for its log. */
const VOTER_HEADROOM_SIZE = 256 * 1024 * 1024

export interface LogStorage extends NodeStorage {
  readonly offlineReasons: ReadonlyMap<string, string>
  /** Gives the broker epoch for the clean-shutdown marker; -1 while the broker is not registered. */
  readonly life: { brokerEpoch: () => number }
}

/** The log directories, locked: from here on no other process has them. */
export function openStorage(
  { config, hostOf, budgets, shutdownHooks }: NodeSetup,
  { isLocal }: MetadataBackend,
  newClusterId: string | null,
): LogStorage {
  const options = {
    producerIdExpirationMs: config.get('producer.id.expiration.ms'),
    maxProducerIds: stateLimitOf('milena.max.producer.ids', config, hostOf('storage')),
    erasureDelayMs: config.get('milena.erasure.delay.ms'),
    tailCacheSize: config.get('milena.tail.cache.max.bytes'),
    journalSize: config.get('milena.journal.size'),
    journalAfterSyncs: config.get('milena.journal.after.syncs'),
    journalConcurrentFromSize: config.get('milena.journal.beside.size'),
  }
  const environment = createStorageEnvironment(hostOf('storage'), options, budgets.requests)
  shutdownHooks.push(() => environment.space.stop())
  const { descriptors, disk, logger } = environment.host
  if (disk.durabilityGap !== undefined) {
    logger.warn('acknowledged records may not survive a power failure on this platform', { reason: disk.durabilityGap })
  }
  if (descriptors !== undefined) shutdownHooks.push(descriptors.onShortage(() => environment.files.closeIdleFile()))
  const life = { brokerEpoch: () => -1 }
  const { online, offlineReasons, first, metadata } = openLogDirs(
    environment,
    config,
    { isLocal, newClusterId },
    (directory) => {
      // A start that ends while it waits for a controller has lost nothing, and leaves the previous epoch in place.
      const unregistered = isLocal ? -1 : directory.previousBrokerEpoch
      shutdownHooks.push(() => directory.close(life.brokerEpoch() < 0 ? unregistered : life.brokerEpoch()))
    },
  )
  shutdownHooks.push(() => metadata?.lock?.release())
  rememberDirs(environment.host, config, metadata === null ? online : [...online, metadata])
  return { environment, directories: online, offlineReasons, first, metadata, clusterId: first.clusterId, life }
}

/** Stops the logs of all cores before they fill a voter's disk. Without a quorum, no topic could be deleted. */
export function leaveRoomForVoter({ properties, config, nodeId }: NodeSetup, storage: LogStorage): void {
  const isCoreOfVoter =
    config.role.isFurtherCore && votersOf(properties).some((voter) => voter.nodeId === nodeOf(nodeId))
  if (!config.role.isVoter && !isCoreOfVoter) return
  for (const { path } of storage.directories) storage.environment.space.reserveOf(path)?.leaveFree(VOTER_HEADROOM_SIZE)
}

/** Before the controller or a log acts on the time. */
export function resumeClock({ host, clock }: NodeSetup, { first }: LogStorage): void {
  const savedMs = readSavedTime(host, first.path)
  if (savedMs !== null) clock.resume(savedMs)
}

/** Before the logs are recovered, so that a crash during that counts too. Needs the clock. */
export function openEvents({ hostOf, nodeId, shutdownHooks }: NodeSetup, { first }: LogStorage): Events {
  const host = hostOf('storage')
  const events = new Events(host, first.path)
  if (markRunning(host, first)) events.add(eventOfNode('broker_crashed', nodeId), 1)
  shutdownHooks.push(() => {
    markStopped(host, first)
    return within(host.timers, EVENTS_STOP_MS, events.close(), undefined)
  })
  return events
}

/** Before any listener opens. Records wait in a local file until the replicas run. */
export async function openAudit(
  { host, config, logins, shutdownHooks }: NodeSetup,
  storage: LogStorage,
): Promise<AuditLog | null> {
  if (!config.get('milena.audit.enable')) return null
  const loaded = await import('../security/audit/audit-log.ts')
  const paths = storage.directories.map(({ path }) => path)
  const audit = new loaded.AuditLog(host, config, paths)
  shutdownHooks.push(() => audit.close())
  logins.subscribe(
    ({ isAccepted, peer: { host: clientHost, port: clientPort, listener }, user, mechanism, reason }) => {
      if (!isAccepted) audit.loginFailed({ user, clientHost, clientPort, listener, mechanism, reason })
    },
  )
  return audit
}

/** Needs a current image: until then nothing expires, because the retention may have been raised. */
export async function expireSetAside(
  { config }: NodeSetup,
  { environment, directories }: LogStorage,
  { metadata, seen }: ControlPlane,
): Promise<void> {
  const { confirmation } = config
  environment.options.setAsideRetentionMs = (topicId) => setAsideRetentionMs(config, metadata.image, topicId)
  metadata.subscribe((_image, { deletedTopics }) => {
    if (deletedTopics.length === 0 || !confirmation.mayDelete('stray logs')) return
    const deleted = new Set(deletedTopics.map(({ id }) => id))
    for (const { setAside } of directories) setAside.removeTopics((topicId) => deleted.has(topicId))
  })
  const hasTopic = (topicId: string): boolean => metadata.image.topics.byId(topicId) !== undefined
  const areDeleted = seen.isContinuous && confirmation.mayDelete('stray logs')
  for (const { setAside } of directories) await setAside.reconcile(hasTopic, areDeleted)
}

/** A segment swap that waits for disk space or file descriptors ends only when its log is closed. */
const REWRITE_STOP_MS = 10_000

/** Compaction and erasure in the background, now that the logs are open. */
export function startCleaner(
  { config, hostOf, shutdownHooks }: NodeSetup,
  { environment, directories }: LogStorage,
): { cleaner: LogCleaner; trimmer: LogTrimmer } {
  const settings = () => cleanerSettings(config)
  const ofCleaner = { ...environment, host: hostOf('cleaner') }
  const cleaner = new LogCleaner(ofCleaner, directories, settings)
  const trimmer = new LogTrimmer(ofCleaner, directories, settings)
  for (const job of [cleaner, trimmer]) {
    job.start()
    shutdownHooks.push(() => within(ofCleaner.host.timers, REWRITE_STOP_MS, job.stop(), undefined))
  }
  return { cleaner, trimmer }
}

/** The scrub touches no file until some seconds after the start. */
export function startScrubber({ config, hostOf, shutdownHooks }: NodeSetup, { directories }: LogStorage): Scrubber {
  const scrubber = new Scrubber(hostOf('storage'), directories, () => scrubSettings(config))
  scrubber.start()
  shutdownHooks.push(() => scrubber.stop())
  return scrubber
}
