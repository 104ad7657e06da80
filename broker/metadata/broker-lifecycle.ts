// This broker's membership in the cluster. Source: BrokerLifecycleManager.
//
//   register() ──▶ fenced, heartbeating ── unfence() ──▶ serving ── stop() ──▶ leaders moved, fenced
//
// A broker whose node id is taken over by another process, after a long pause say, must not act on that one's
// partitions: it stops following the metadata, and `onReplaced` is called.

import type { Host, Timer } from '../../host/host.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { healthFeature, heartbeatFields } from './broker-health.ts'
import { BrokerProofs } from './broker-proof.ts'
import { type ControllerChannel, ControllerUnavailable, NotCommitted } from './controller-channel.ts'
import {
  CORDONED_METADATA_VERSION,
  DIRECTORIES_METADATA_VERSION,
  ENCRYPTS_FEATURE,
  FEATURES,
  GROUP_ACLS_FEATURE,
  LEAVING_FEATURE,
  MASTER_KEY_FEATURE,
  MILENA_FEATURE,
  MIRROR_FEATURE,
  REGISTRY_FEATURE,
  RESTORE_FEATURE,
  TIERING_FEATURE,
} from './features.ts'
import type { EndPoint, MetadataImage } from './image.ts'
import type { MetadataLoader } from './loader.ts'
import { OutageLog } from './outage-log.ts'
import { isReplacedMachine } from './replaced-machines.ts'

const RETRY_MS = 100
/** For one registration or heartbeat, the search for the controller included. */
const REQUEST_TIMEOUT_MS = 3_000
/** The limit on a controlled shutdown: a controller that cannot write must not keep a broker running. */
const STOP_LIMIT_MS = 5_000
/** A timer that is this late shows that the process has stood still. */
const LATE_MS = 1000

export interface BrokerLifecycleOptions {
  readonly host: Host
  readonly channel: ControllerChannel
  readonly metadata: MetadataLoader
  readonly nodeId: number
  readonly clusterId: string
  /** The advertised listeners. */
  readonly endPoints: readonly EndPoint[]
  readonly hasTiering?: boolean
  readonly isLeaving?: boolean
  readonly hasMasterKey?: boolean
  readonly encryptsByDefault?: boolean
  readonly readsGroups?: boolean
  readonly servesRegistry?: boolean
  readonly rack: string | null
  /** Ids of the log directories that were there at the start. */
  readonly logDirs: readonly string[]
  /** Ids of the log directories that have failed since the start. */
  readonly offlineLogDirs: () => readonly string[]
  /** Ids of the log directories that take no new replicas. */
  readonly cordonedLogDirs: () => readonly string[]
  /** The epoch of the previous process, if all log directories show a clean shutdown; otherwise -1 (KIP-966). */
  readonly previousBrokerEpoch: bigint
  readonly heartbeatIntervalMs: () => number
  /** How long a start waits for the session of another process with this node id to end. */
  readonly duplicateTimeoutMs: number
  readonly onReplaced: (error: RegistrationError) => void
}

/** The cluster does not accept this broker. The message is one line for the operator. */
export class RegistrationError extends Error {}

/** What heartbeats say about this broker's ability to commit. */
export interface ReportedHealth {
  readonly faultBits: number
  /** The brokers at the other ends of broken links. */
  readonly lostPeerIds: readonly number[]
  /** For a controller that does not read the faults, fencing is the only way to move the leaderships. */
  readonly wantsFence: boolean
}

export class BrokerLifecycle {
  health: ReportedHealth = { faultBits: 0, lostPeerIds: [], wantsFence: false }
  /** When the controller has last accepted a heartbeat, in epoch milliseconds. */
  heartbeatAtMs = 0
  /** Why a heartbeat has last failed or been late, and when on the monotonic clock. */
  lastLapse: { readonly reason: string; readonly atMs: number } | null = null
  readonly proofs: BrokerProofs
  readonly #options: BrokerLifecycleOptions
  readonly #registrations: OutageLog
  readonly #heartbeats: OutageLog
  #epoch = -1n
  #wantFence = true
  #timer: Timer | null = null
  /** The last periodic heartbeat. Each request has its own connection, so a later one could overtake it. */
  #beating: Promise<unknown> = Promise.resolve()
  #stopping: Promise<void> | null = null

  constructor(options: BrokerLifecycleOptions) {
    const { host, metadata } = options
    this.#options = options
    this.proofs = new BrokerProofs(host.random, options.nodeId, metadata)
    this.#registrations = new OutageLog(host, { failing: 'registration failed; retrying', recovered: 'registered' })
    this.#heartbeats = new OutageLog(host, { failing: 'heartbeat failed', recovered: 'heartbeats succeed again' })
    metadata.veto = (image) => this.#checkNotReplaced(image)
  }

  /** The epoch of this broker's registration, or -1 before it. Requests to the controller carry it. */
  get brokerEpoch(): bigint {
    return this.#epoch
  }

  /** Why the last registration or heartbeat failed; null if it succeeded. */
  get problem(): string | null {
    return this.#registrations.problem ?? this.#heartbeats.problem
  }

  /**
   * Resolves when the image shows this broker's registration. The broker is fenced until `unfence`.
   * @throws {RegistrationError}, {NotCommitted}
   */
  async register(): Promise<void> {
    await this.#register()
    this.#schedule()
    await this.#until(({ offset }) => offset >= this.#epoch)
  }

  /** Resolves when the image shows this broker unfenced, and so it can be given partitions. @throws {NotCommitted} */
  async unfence(): Promise<void> {
    const { host, nodeId } = this.#options
    this.#wantFence = false
    await this.#beating
    while (await this.#isFencedAfterHeartbeat()) {
      this.#checkRunning()
      await sleep(host.timers, RETRY_MS)
    }
    await this.#until(({ brokers }) => brokers.get(nodeId)?.fenced === false)
  }

  /** The controlled shutdown: hands leadership to other replicas. Takes some seconds at most. Idempotent. */
  stop(): Promise<void> {
    this.#timer?.cancel()
    const isMember = this.#epoch >= 0n && this.#options.metadata.haltReason === null
    this.#stopping ??= isMember ? this.#leaveInTime() : Promise.resolve()
    return this.#stopping
  }

  /** A heartbeat out of turn: the health has changed, or a log directory has failed or was cordoned. */
  report(): void {
    if (this.#timer === null || this.#stopping !== null) return
    void this.#beat()
  }

  async #until(holds: (image: MetadataImage) => boolean): Promise<void> {
    const { metadata } = this.#options
    while (!holds(metadata.image)) {
      this.#checkRunning()
      await metadata.whenApplied(metadata.image.offset + 1, REQUEST_TIMEOUT_MS)
    }
  }

  #checkRunning(): void {
    const { metadata, channel } = this.#options
    if (metadata.haltReason !== null) throw new RegistrationError(metadata.haltReason)
    const reason = this.#stopping === null ? channel.fault : 'the broker is stopping'
    if (reason !== null) throw new NotCommitted(reason)
  }

  async #leaveInTime(): Promise<void> {
    const { timers, logger } = this.#options.host
    const late = Promise.withResolvers<string>()
    let isLate = false
    const limit = timers.after(STOP_LIMIT_MS, () => {
      isLate = true
      late.resolve(`it has not confirmed the shutdown within ${STOP_LIMIT_MS} ms`)
    })
    const problem = await Promise.race([this.#leave(() => isLate), late.promise]).finally(() => limit.cancel())
    if (problem !== null) logger.warn('the controller does not know that this broker stops', { error: problem })
  }

  /** Resolves to the reason why the controller could not be told, or to null. */
  async #leave(isLate: () => boolean): Promise<string | null> {
    await this.#beating
    try {
      while (!isLate()) {
        const { shouldShutDown, errorCode } = await this.#heartbeat(true)
        if (shouldShutDown || errorCode !== ErrorCode.NONE) break
        await sleep(this.#options.host.timers, RETRY_MS)
      }
      return null
    } catch (error) {
      if (error instanceof NotCommitted) return error.message
      throw error
    }
  }

  async #register(): Promise<void> {
    const { host, channel, metadata, duplicateTimeoutMs } = this.#options
    let duplicateSinceMs: number | undefined
    for (;;) {
      this.#checkRunning()
      const response = await channel
        .send('BrokerRegistration', this.#registration(), { timeoutMs: REQUEST_TIMEOUT_MS })
        .catch((error: unknown) => {
          if (!(error instanceof ControllerUnavailable)) throw error
          this.#registrations.failed(error.message)
        })
      if (response?.errorCode === ErrorCode.NONE) {
        this.#epoch = response.brokerEpoch ?? -1n
        this.#registrations.succeeded()
        return
      }
      if (response !== undefined) {
        if (isReplacedMachine(metadata.image, this.#registration())) throw new RegistrationError(this.#replacedText())
        const problem = this.#refusal(response.errorCode)
        duplicateSinceMs ??= host.clock.monotonic()
        // The other process may be this node's previous one, whose session has not timed out yet.
        const mayPass = response.errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION
        if (!mayPass || host.clock.monotonic() - duplicateSinceMs >= duplicateTimeoutMs) {
          throw new RegistrationError(problem)
        }
        this.#registrations.failed(problem)
      }
      await sleep(host.timers, RETRY_MS)
    }
  }

  #registration(): RequestOf<'BrokerRegistration'> {
    const { nodeId, clusterId, endPoints, rack, logDirs, offlineLogDirs, previousBrokerEpoch } = this.#options
    const { hasTiering, isLeaving, hasMasterKey, encryptsByDefault, readsGroups, servesRegistry } = this.#options
    const optional = [
      ...(hasTiering ? [TIERING_FEATURE] : []),
      ...(isLeaving ? [LEAVING_FEATURE] : []),
      ...(hasMasterKey ? [MASTER_KEY_FEATURE] : []),
      ...(encryptsByDefault ? [ENCRYPTS_FEATURE] : []),
      ...(readsGroups ? [GROUP_ACLS_FEATURE] : []),
      ...(servesRegistry ? [REGISTRY_FEATURE] : []),
    ]
    const features = [...FEATURES, MILENA_FEATURE, MIRROR_FEATURE, RESTORE_FEATURE, ...optional].map(
      ({ name, min, max }) => ({
        name,
        minSupportedVersion: min,
        maxSupportedVersion: max,
      }),
    )
    return {
      brokerId: nodeId,
      clusterId,
      incarnationId: this.proofs.incarnationId,
      listeners: endPoints.map((endPoint) => ({ ...endPoint })),
      features: [...features, healthFeature(0)],
      rack,
      isMigratingZkBroker: false,
      logDirs: logDirs.filter((id) => !offlineLogDirs().includes(id)),
      // A process that registers again has lost nothing.
      previousBrokerEpoch: this.#epoch < 0n ? previousBrokerEpoch : this.#epoch,
    }
  }

  #refusal(errorCode: number): string {
    const { nodeId, metadata } = this.#options
    if (errorCode === ErrorCode.DUPLICATE_BROKER_REGISTRATION) return this.#idInUse(metadata.image)
    const refused = `the controller refuses to register broker ${nodeId}: ${errorName(errorCode)}`
    if (errorCode !== ErrorCode.INVALID_REGISTRATION) return refused
    return `${refused}; is one of its log directories a copy of another broker's?`
  }

  #idInUse({ brokers }: MetadataImage): string {
    const { nodeId } = this.#options
    const endPoint = brokers.get(nodeId)?.endPoints[0]
    const other = endPoint === undefined ? 'another broker' : `the broker at ${endPoint.host}:${endPoint.port}`
    return `node.id ${nodeId} is in use by ${other}: if that one is running, give each node its own node.id`
  }

  #replacedText(): string {
    const { nodeId, metadata } = this.#options
    const endPoint = metadata.image.brokers.get(nodeId)?.endPoints[0]
    const successor = endPoint === undefined ? 'another machine' : `the one at ${endPoint.host}:${endPoint.port}`
    const advice =
      'to use this machine again, move its directories aside and give it a node.id that is not in use. If the other ' +
      `machine took id ${nodeId} by mistake, stop that one for good, move this one's directories aside and keep the ` +
      'id; this node then copies its partitions from their leaders'
    const found = `this machine was replaced as node ${nodeId} by ${successor}`
    return `${found}, so its logs are outdated, and stay as they are: ${advice}`
  }

  #checkNotReplaced(image: MetadataImage): string | null {
    const broker = image.brokers.get(this.#options.nodeId)
    if (this.#epoch < 0n || broker === undefined) return null
    if (broker.epoch <= this.#epoch || broker.incarnationId === this.proofs.incarnationId) return null
    const reason = this.#idInUse(image)
    this.#options.onReplaced(new RegistrationError(reason))
    return reason
  }

  #heartbeat(wantShutDown: boolean, wantFence = this.#wantFence): Promise<ResponseInputOf<'BrokerHeartbeat'>> {
    const { channel, metadata, nodeId, offlineLogDirs, cordonedLogDirs } = this.#options
    const request = {
      brokerId: nodeId,
      brokerEpoch: this.#epoch,
      currentMetadataOffset: BigInt(metadata.image.offset),
      wantFence,
      wantShutDown,
      offlineLogDirs: [...offlineLogDirs()],
      cordonedLogDirs: metadata.image.metadataVersion < CORDONED_METADATA_VERSION ? null : [...cordonedLogDirs()],
      ...heartbeatFields(this.health.faultBits, this.health.lostPeerIds),
    }
    return channel.send('BrokerHeartbeat', request, { timeoutMs: REQUEST_TIMEOUT_MS })
  }

  async #isFencedAfterHeartbeat(): Promise<boolean> {
    try {
      return (await this.#heartbeat(false)).isFenced ?? true
    } catch (error) {
      if (!(error instanceof ControllerUnavailable)) throw error
      this.#heartbeats.failed(error.message)
      return true
    }
  }

  /** After a failure the next heartbeat follows at once, so that a new controller hears of this broker in time. */
  #schedule(): void {
    const { host, channel, metadata, heartbeatIntervalMs } = this.#options
    // A broker whose image stands still is to be fenced.
    if (this.#stopping !== null || metadata.haltReason !== null) return
    const delayMs = this.#heartbeats.problem === null || channel.fault !== null ? heartbeatIntervalMs() : RETRY_MS
    const { problem } = this.#heartbeats
    const scheduledMs = host.clock.monotonic()
    if (problem !== null) this.lastLapse = { reason: `its heartbeats have failed: ${problem}`, atMs: scheduledMs }
    this.#timer = host.timers.after(delayMs, () => {
      const atMs = host.clock.monotonic()
      const lateMs = atMs - scheduledMs - delayMs
      if (lateMs >= LATE_MS)
        this.lastLapse = { reason: `its process has stood still for ${Math.round(lateMs / 1000)} s`, atMs }
      void this.#beat().then(() => this.#schedule())
    })
  }

  async #beat(): Promise<void> {
    try {
      const heartbeat = this.#heartbeat(false, this.#wantFence || this.#hasNoDisk || this.health.wantsFence)
      this.#beating = Promise.allSettled([heartbeat])
      const { errorCode } = await heartbeat
      if (this.#stopping !== null) return
      if (errorCode === ErrorCode.NONE) {
        this.#heartbeats.succeeded()
        this.heartbeatAtMs = this.#options.host.clock.now()
      } else this.#heartbeats.failed(errorName(errorCode))
      const isGone = errorCode === ErrorCode.STALE_BROKER_EPOCH || errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED
      if (isGone || (errorCode === ErrorCode.NONE && this.#isWithoutDirectories)) await this.#register()
    } catch (error) {
      if (this.#stopping === null) this.#heartbeats.failed(String(error))
    }
  }

  /** Other brokers take over from one whose log directories have all failed. A single node goes on serving reads. */
  get #hasNoDisk(): boolean {
    const { metadata, logDirs, offlineLogDirs } = this.#options
    return metadata.image.brokers.size > 1 && offlineLogDirs().length === logDirs.length
  }

  /** Registered at a metadata.version without directories, which has been raised since (BrokerRegistrationTracker). */
  get #isWithoutDirectories(): boolean {
    const { image } = this.#options.metadata
    const isKnown = image.brokers.get(this.#options.nodeId)?.logDirs.length !== 0
    return !isKnown && image.metadataVersion >= DIRECTORIES_METADATA_VERSION
  }
}
