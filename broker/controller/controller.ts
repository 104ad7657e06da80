// The active controller. It passes each request to a decider, appends the resulting records to the quorum's log,
// replays them into its own image at once, and responds when they are committed. Brokers fetch the log and see only
// committed records.
//
//   request ──▶ decide(state, request) ──▶ records ──▶ quorum.append ──▶ replay ──▶ … committed ──▶ response
//                  ▲                                                        │
//                  └────────────────────── image ◀──────────────────────────┘

import { earliestTime } from '../../host/earliest-time.ts'
import type { Host, Timer } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { Starvation } from '../../host/scheduling/starvation.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { heartbeatIntervalMs, sessionTimeoutMs } from '../config/session-timing.ts'
import { type ControllerApi, type Mutations, NotCommitted } from '../metadata/controller-channel.ts'
import { termRecords } from '../metadata/history.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { type MetadataRecord, newRecord } from '../metadata/records.ts'
import { MetadataReplay } from '../metadata/replay.ts'
import { UNLIMITED } from '../network/quotas/mutation-quota.ts'
import type { Peers } from './balance/space.ts'
import { Upkeep } from './balance/upkeep.ts'
import {
  alterConfigsForUser,
  createTopicsForUser,
  incrementalAlterConfigsForUser,
  reassignForUser,
  unregisterForUser,
} from './balance/user-choices.ts'
import { brokerHeartbeat, fenceStale, registerBroker } from './brokers/brokers.ts'
import { assignReplicasToDirs } from './brokers/directories.ts'
import { Probes } from './brokers/probes.ts'
import { Sessions } from './brokers/sessions.ts'
import { Relief } from './brokers/unhealthy-brokers.ts'
import type { ControllerState, Decision } from './decision.ts'
import { Draft, Interrupted } from './draft.ts'
import { updateFeatures } from './features.ts'
import { bootstrapRecords, MIN_ISR } from './log/bootstrap.ts'
import { type AppliedMetadata, loadLog } from './log/log-load.ts'
import { Observers } from './log/observers.ts'
import type { Quorum } from './log/quorum.ts'
import { addRaftVoter, describeQuorum, removeRaftVoter, unregisterController } from './log/quorum-requests.ts'
import { Snapshotter } from './log/snapshotter.ts'
import { alterPartition } from './partitions/alter-partition.ts'
import { electLeaders, electMissingLeaders, electPreferredLeaders } from './partitions/elections.ts'
import { HandOverWait } from './partitions/hand-overs.ts'
import { listReassignments } from './partitions/reassignments.ts'
import { SURVIVOR_INTERVAL_MS, SurvivorElections } from './partitions/survivor-elections.ts'
import { allocateProducerIds } from './producer-ids.ts'
import { holdForBucket } from './restore-hold.ts'
import { createAcls, deleteAcls } from './security/acls.ts'
import { alterClientQuotas } from './security/client-quotas.ts'
import { annotateDataKey } from './security/data-key-annotation.ts'
import {
  createDelegationToken,
  expireDelegationToken,
  removeExpiredTokens,
  renewDelegationToken,
} from './security/delegation-tokens.ts'
import { alterScramCredentials, bootstrapUserRecords } from './security/scram.ts'
import { changeDownload, createDownloadedTopic, endingRestores, takeOverRestore } from './topics/downloaded-topics.ts'
import { changeLinks } from './topics/mirrored-topics.ts'
import { createPartitions, deleteTopics } from './topics/topics.ts'

/** How often the controller looks for expired sessions and for scheduled elections that are due. */
const TICK_MS = 100
const SINGLE_NODE_TICK_MS = 500
const RELIEF_INTERVAL_MS = 400
const UNCLEAN_ELECTION = 'unclean.leader.election.enable'

type Decide<Name extends ControllerApi> = (
  state: ControllerState,
  request: RequestOf<Name>,
) => Decision<ResponseInputOf<Name>>

const deciders: { readonly [Name in ControllerApi]: Decide<Name> } = {
  CreateTopics: (state, request) => createDownloadedTopic(state, request) ?? createTopicsForUser(state, request),
  DeleteTopics: (state, request) => endingRestores(state.image, deleteTopics(state, request)),
  CreatePartitions: createPartitions,
  AlterConfigs: (state, request) => endingRestores(state.image, alterConfigsForUser(state, request)),
  IncrementalAlterConfigs: (state, request) =>
    annotateDataKey(state, request) ??
    changeLinks(state, request) ??
    changeDownload(state, request) ??
    holdForBucket(state, request) ??
    endingRestores(state.image, incrementalAlterConfigsForUser(state, request)),
  BrokerRegistration: registerBroker,
  BrokerHeartbeat: brokerHeartbeat,
  AllocateProducerIds: allocateProducerIds,
  AssignReplicasToDirs: assignReplicasToDirs,
  AlterPartition: alterPartition,
  UpdateFeatures: updateFeatures,
  ElectLeaders: electLeaders,
  AlterPartitionReassignments: reassignForUser,
  ListPartitionReassignments: listReassignments,
  DescribeQuorum: describeQuorum,
  AddRaftVoter: addRaftVoter,
  RemoveRaftVoter: removeRaftVoter,
  UnregisterController: unregisterController,
  UnregisterBroker: unregisterForUser,
  AlterClientQuotas: alterClientQuotas,
  CreateAcls: createAcls,
  DeleteAcls: deleteAcls,
  AlterUserScramCredentials: alterScramCredentials,
  CreateDelegationToken: createDelegationToken,
  RenewDelegationToken: renewDelegationToken,
  ExpireDelegationToken: expireDelegationToken,
}

type ScheduledWork = 'preferred' | 'missing' | 'absent' | 'survivors' | 'relief' | 'tokens'

interface Waiting {
  /** The response is sent when the high watermark has passed this offset. */
  readonly offset: number
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/** What a controller that was elected, and can be replaced, needs from the election. */
export interface Tenure {
  /** The node that was the controller just before, if this node saw it go. */
  readonly predecessorId: number | null
  /** The time that its broker has to make contact; 0 if it had stopped serving this node before its lease ended. */
  readonly predecessorGraceMs: number
  /** False while this node's listener does not serve: the silence of other brokers then means nothing. */
  readonly isReachable: () => boolean
  /** Asks for another node to take over. True: the controller has been closed. */
  readonly stepDown: () => boolean
}

export interface ControllerOptions {
  /** Absent for a controller that lives as long as its node. */
  readonly tenure?: Tenure
  /** What the broker of this node has applied. */
  readonly applied?: AppliedMetadata
  readonly peers: Peers
  readonly host: Host
  readonly quorum: Quorum
  readonly clusterId: string
  readonly starvation: Pick<Starvation, 'slowdown'>
  /** A separate instance from the broker's: its dynamic values include records that are not committed yet. */
  readonly config: BrokerConfig
}

export class Controller {
  readonly quorum: Quorum
  readonly observers = new Observers()
  readonly #survivors = new SurvivorElections()
  readonly #relief = new Relief()
  readonly #host: Host
  readonly #clusterId: string
  readonly #config: BrokerConfig
  readonly #tenure: Tenure | undefined
  readonly #starvation: Pick<Starvation, 'slowdown'>
  readonly #peers: Peers
  readonly #sessions: Sessions
  readonly #probes: Probes
  readonly #snapshotter: Snapshotter
  readonly upkeep: Upkeep
  /** When each kind of scheduled work last ran, on the monotonic clock. */
  readonly #ranAtMs: Record<ScheduledWork, number>
  #replay: MetadataReplay
  /** The last committed image, followed by the image after each uncommitted append. */
  #images: MetadataImage[] = []
  #waiting: Waiting[] = []
  readonly #commitListeners = new Set<() => void>()
  #timer: Timer | null = null
  #stopped: string | null = null

  constructor(options: ControllerOptions) {
    this.#host = options.host
    this.quorum = options.quorum
    this.#clusterId = options.clusterId
    this.#config = options.config
    this.#tenure = options.tenure
    this.#peers = options.peers
    this.#starvation = options.starvation
    // This node's broker cannot fall silent without the controller, and sends few heartbeats while it is alone.
    this.#sessions = new Sessions(
      options.host.clock,
      heartbeatIntervalMs(this.#config, true),
      (brokerId, heartbeats) =>
        brokerId === this.quorum.nodeId
          ? this.#config.get('broker.session.timeout.ms')
          : sessionTimeoutMs(
              this.#config,
              heartbeats.longestGapMs,
              Math.max(heartbeats.slowdown, this.#starvation.slowdown),
            ),
    )
    this.#probes = new Probes({
      host: options.host,
      nodeId: this.quorum.nodeId,
      isBroker: !this.#config.role.isControllerOnly,
      listenerName: (
        this.#config.get('inter.broker.listener.name') ?? this.#config.get('security.inter.broker.protocol')
      ).toUpperCase(),
      onRefused: (brokerId, epoch) => this.#fence(brokerId, epoch, 'broker is fenced: it refuses connections'),
    })
    const nowMs = options.host.clock.monotonic()
    this.#ranAtMs = { preferred: nowMs, missing: nowMs, absent: nowMs, survivors: nowMs, relief: nowMs, tokens: nowMs }
    const { replay, sizes, hasRestoreRecord } = loadLog(this.quorum, options.applied)
    this.#replay = replay
    this.quorum.listener = {
      onCommit: () => this.#committed(),
      onFailed: (error, final) => this.#failed(error, final),
    }
    this.#activate()
    this.#snapshotter = new Snapshotter(options.host, this.quorum, this.#config, sizes, hasRestoreRecord)
    this.upkeep = new Upkeep(options.host, options.peers, (decide) => this.#run(decide))
    this.#probes.update(this.image.brokers)
    this.#scheduleTick()
    this.#suspectPredecessor()
    this.#fencePreviousProcess()
  }

  /** The image of all appended records, committed or not. */
  get image(): MetadataImage {
    return this.#replay.image
  }

  /** @throws {NotCommitted} */
  async send<Name extends ControllerApi>(
    name: Name,
    request: RequestOf<Name>,
    mutations: Mutations = UNLIMITED,
    principal = '',
    clientHost = '',
  ): Promise<ResponseInputOf<Name>> {
    const decide: Decide<Name> = deciders[name]
    return this.#run((state) => decide({ ...state, principal, clientHost }, request), mutations)
  }

  /** For a restore from the bucket, whose records a controller has validated before. @throws {NotCommitted} */
  appendRestored(records: readonly MetadataRecord[]): Promise<void> {
    return this.#run(() => ({ records: [...records], response: undefined, divisible: true }))
  }

  /** @throws {NotCommitted} */
  takeOverRestore(brokerId: number): Promise<boolean> {
    return this.#run((state) => takeOverRestore(state, brokerId))
  }

  /** A broker fetches the metadata log from `offset`, and so has all records below it. */
  onBrokerFetch(brokerId: number, offset: number): void {
    this.#sessions.sawMetadata(brokerId, offset - 1)
  }

  /** Calls the listener whenever the high watermark advances, until the returned function is called. */
  onCommit(listener: () => void): () => void {
    this.#commitListeners.add(listener)
    return () => this.#commitListeners.delete(listener)
  }

  get isStopped(): boolean {
    return this.#stopped !== null
  }

  /** Why the controller has stopped; null while it is active. */
  get stopReason(): string | null {
    return this.#stopped
  }

  /** Rejects the pending requests. The quorum stays open. */
  close(): void {
    const isActive = this.#stopped === null
    this.#stop('the controller is closed')
    if (isActive) this.#snapshotter.checkAtStop(this.image)
  }

  async #run<Response>(
    decide: (state: ControllerState) => Decision<Response>,
    mutations: Mutations = UNLIMITED,
    mayTakeTurns = true,
  ): Promise<Response> {
    const budget = new TimeBudget(this.#host, 'cluster', 'controller')
    const draft = mayTakeTurns ? new Draft(budget) : undefined
    const handOvers = new HandOverWait(this.#host, this.#peers())
    for (;;) {
      if (this.#stopped !== null) throw new NotCommitted(this.#stopped)
      let decision: Decision<Response>
      try {
        decision = decide({ ...this.#state(mutations), isBehind: handOvers.isBehind, draft })
      } catch (error) {
        if (!(error instanceof Interrupted)) throw error
        await budget.next()
        continue
      }
      const wait = handOvers.before(decision, this.image)
      if (wait === null) return await this.#commit(decision)
      decision.onDiscarded?.()
      await wait
    }
  }

  async #commit<Response>(decision: Decision<Response>): Promise<Response> {
    const { records, response, divisible, statesVoters, isRoutine } = decision
    if (isRoutine) return response
    if (statesVoters === true) {
      this.quorum.stateVoters()
      this.#catchUp()
    }
    if (records.length > 0) {
      this.#append(records, divisible ?? false)
      this.#probes.update(this.image.brokers)
      if (records.some((record) => record.type === 'ConfigRecord' && record.value.name === UNCLEAN_ELECTION)) {
        this.#ranAtMs.missing = Number.NEGATIVE_INFINITY
      }
    }
    // A response without records waits too, because it may depend on uncommitted records of other requests. If there
    // are none, no write shows that this controller has not been deposed.
    const isCommitted = this.image.offset < this.quorum.highWatermark
    await (isCommitted ? this.quorum.confirmLeadership?.() : this.#whenCommitted(this.image.offset))
    return decision.finish === undefined ? response : await decision.finish()
  }

  #state(mutations: Mutations): ControllerState {
    return {
      image: this.image,
      nextOffset: this.quorum.logEndOffset,
      clusterId: this.#clusterId,
      config: this.#config,
      host: this.#host,
      sessions: this.#sessions,
      quorum: this.quorum,
      observers: this.observers,
      mutations,
      principal: '',
      clientHost: '',
      now: this.#host.clock.now(),
      newUuid: () => randomUuid(this.#host.random),
      random: (below) => this.#host.random.below(below),
    }
  }

  #append(records: readonly MetadataRecord[], divisible: boolean): void {
    const before = this.image
    let lastOffset: number
    try {
      lastOffset = this.quorum.append(records, divisible)
    } catch (error) {
      // A divisible append may have written some of its batches.
      this.#catchUp()
      throw error
    }
    if (this.#images.length === 0) this.#images.push(before)
    const now = this.#host.clock.now()
    this.#replay.addRecords(records, lastOffset, this.quorum.leaderEpoch, now)
    const { image, delta } = this.#replay.publish()
    this.#images.push(image)
    this.#config.apply(image.configs, delta.changedConfigs)
  }

  #whenCommitted(offset: number): Promise<void> {
    if (offset < this.quorum.highWatermark) return Promise.resolve()
    return new Promise((resolve, reject) => {
      this.#waiting.push({ offset, resolve, reject })
    })
  }

  #committed(): void {
    const { highWatermark } = this.quorum
    const done = this.#waiting.filter(({ offset }) => offset < highWatermark)
    this.#waiting = this.#waiting.filter(({ offset }) => offset >= highWatermark)
    // The last committed image is kept for a rollback.
    while (this.#images.length > 1 && this.#images[1]!.offset < highWatermark) this.#images.shift()
    for (const { resolve } of done) resolve()
    for (const listener of [...this.#commitListeners]) listener()
    const committed = this.#images[0]
    if (committed !== undefined && committed.offset < highWatermark) this.#snapshotter.consider(committed)
  }

  /** Rolls the image back to the records that are still in the log. */
  #failed(error: Error, final: boolean): void {
    this.#host.logger.error('metadata log cannot be written', { error: error.message, final })
    const end = this.quorum.logEndOffset
    const image = this.#images.findLast(({ offset }) => offset < end) ?? this.#images[0]
    if (image !== undefined) {
      this.#images = [image]
      this.#replay = new MetadataReplay(image)
      this.#config.apply(image.configs, null)
    }
    this.#catchUp()
    this.#refuse(error.message)
    if (final) this.#stop(error.message)
  }

  /** Replays records that the image lacks: the quorum's control records, or the first batches of a failed append. */
  #catchUp(): void {
    if (this.quorum.logEndOffset <= this.image.offset + 1) return
    const before = this.image
    try {
      this.quorum.replay(before.offset + 1, (batches) => this.#replay.addBatches(batches))
    } catch (error) {
      this.#stop(`the metadata log cannot be read: ${String(error)}`)
      return
    }
    if (this.#images.length === 0) this.#images.push(before)
    const { image } = this.#replay.publish()
    this.#images.push(image)
    this.#config.apply(image.configs, null)
  }

  #refuse(reason: string): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const { reject } of waiting) reject(new NotCommitted(reason))
  }

  #stop(reason: string): void {
    this.#stopped ??= reason
    this.#timer?.cancel()
    this.#probes.stop()
    this.#refuse(reason)
    for (const listener of [...this.#commitListeners]) listener()
  }

  /** Completes the loaded log, and bootstraps a new cluster. */
  #activate(): void {
    const { quorum } = this
    const { isInTransaction } = this.#replay
    const { metadataVersion } = this.#replay.publish().image
    if (isInTransaction) this.#append([newRecord('AbortTransactionRecord', metadataVersion, {})], false)
    if (metadataVersion === 0) {
      const minIsr = this.#config.staticValues.get(MIN_ISR) ?? '1'
      const users = bootstrapUserRecords(this.#config, this.#host.random)
      this.#append(bootstrapRecords(quorum.bootstrapSnapshot, minIsr, users), false)
    }
    this.#beginTerm()
    this.#config.apply(this.image.configs, null)
    // Unfenced brokers get a full session. This node's broker gets none, if it has restarted with the controller.
    for (const { id, epoch, fenced } of this.image.brokers.values())
      if (!fenced && (id !== quorum.nodeId || quorum.isExternal)) this.#sessions.touch(id, epoch)
    const { unknown } = this.image
    if (unknown.length > 0) {
      const types = [...new Set(unknown.map(({ apiKey, version }) => `${apiKey}v${version}`))].join(' ')
      this.#host.logger.warn('metadata records of unknown types are preserved', { count: unknown.length, types })
    }
  }

  #beginTerm(): void {
    const { leaderEpoch: epoch, logStartOffset, logEndOffset: offset } = this.quorum
    const priorEndOffset = Math.max(this.quorum.endOffsetForEpoch(epoch - 1).endOffset, logStartOffset)
    const term = { id: randomUuid(this.#host.random), priorEndOffset, offset, epoch, timeMs: this.#host.clock.now() }
    this.#append(termRecords(this.image, term), false)
  }

  #scheduleTick(): void {
    const tickMs = this.image.brokers.size > 1 ? TICK_MS : SINGLE_NODE_TICK_MS
    this.#timer = this.#host.timers.after(tickMs, () => {
      this.#fenceSilent(tickMs)
      if (this.#stopped !== null) return
      const config = this.#config
      this.#runIfDue('missing', config.get('unclean.leader.election.interval.ms'), electMissingLeaders)
      this.#runIfDue('relief', RELIEF_INTERVAL_MS, (state) => this.#relief.decide(state))
      this.#runIfDue('survivors', SURVIVOR_INTERVAL_MS, (state) => this.#survivors.elect(state, this.#peers()))
      if (config.get('auto.leader.rebalance.enable')) {
        const intervalMs = config.get('leader.imbalance.check.interval.seconds') * 1000
        this.#runIfDue('preferred', intervalMs, electPreferredLeaders)
      }
      this.#runIfDue('tokens', config.get('delegation.token.expiry.check.interval.ms'), (state) =>
        removeExpiredTokens(state, earliestTime(this.#host.clock)),
      )
      this.#snapshotter.checkIfDue(() => (this.isStopped ? null : this.image))
      this.upkeep.tick({ image: this.image, config })
      if (this.#stopped === null) this.#scheduleTick()
    })
  }

  #fenceSilent(tickMs: number): void {
    const tenure = this.#tenure
    const expired = this.#sessions.expired(tickMs)
    if (expired.length === 0) return
    if (tenure?.isReachable() === false) {
      for (const { brokerId, epoch } of expired) {
        // This node's previous process has to time out, or this one could never register.
        if (brokerId !== this.quorum.nodeId) this.#sessions.touch(brokerId, epoch)
      }
      return
    }
    // A controller that most brokers cannot reach is more likely cut off than they are.
    const activeCount = [...this.image.brokers.values()].filter(({ fenced }) => !fenced).length
    const silentCount = this.#sessions.silentCount(sessionTimeoutMs(this.#config, 0, this.#starvation.slowdown) / 2)
    if (2 * silentCount > activeCount && tenure?.stepDown()) return
    for (const { brokerId, epoch } of expired)
      this.#fence(brokerId, epoch, 'broker is fenced: its session has timed out')
  }

  /**
   * The broker of this node has ended with the previous controller. If other brokers were fenced before it, it
   * could end up as the only in-sync replica, although its disk may have been replaced since.
   */
  #fencePreviousProcess(): void {
    const broker = this.image.brokers.get(this.quorum.nodeId)
    if (this.quorum.isExternal || broker?.fenced !== false || this.image.brokers.size === 1) return
    this.#fence(broker.id, broker.epoch, 'broker is fenced: its process has ended with the previous controller', false)
  }

  #suspectPredecessor(): void {
    const tenure = this.#tenure
    const broker = this.image.brokers.get(tenure?.predecessorId ?? -1)
    if (broker === undefined || broker.fenced || broker.id === this.quorum.nodeId || !tenure?.isReachable()) return
    this.#host.timers.after(tenure.predecessorGraceMs, () => {
      if (this.#stopped !== null || this.#sessions.metadataOffset(broker.id) >= 0) return
      this.#fence(broker.id, broker.epoch, 'broker is fenced: it has lost its lease as the controller, and is silent')
    })
  }

  #fence(brokerId: number, epoch: bigint, message: string, mayTakeTurns = true): void {
    const broker = this.image.brokers.get(brokerId)
    if (broker?.epoch !== epoch) return
    if (!broker.fenced) this.#host.logger.warn(message, { brokerId })
    this.#sessions.end(brokerId)
    this.#run((state) => fenceStale(state, brokerId, epoch), UNLIMITED, mayTakeTurns).catch((error: unknown) => {
      if (!(error instanceof NotCommitted)) throw error
      // The broker is still unfenced: a new session makes the controller try again.
      if (this.image.brokers.get(brokerId)?.epoch === epoch) this.#sessions.touch(brokerId, epoch)
    })
  }

  /** `decide` responds whether work is left for the next tick. */
  #runIfDue(kind: ScheduledWork, intervalMs: number, decide: (state: ControllerState) => Decision<boolean>): void {
    const nowMs = this.#host.clock.monotonic()
    if (nowMs - this.#ranAtMs[kind] < intervalMs) return
    this.#ranAtMs[kind] = nowMs
    this.#run(decide).then(
      (hasMore) => {
        if (hasMore) this.#ranAtMs[kind] = Number.NEGATIVE_INFINITY
      },
      (error: unknown) => {
        if (!(error instanceof NotCommitted)) throw error
        this.#host.logger.warn(`scheduled ${kind === 'tokens' ? 'token expiry' : 'leader elections'} failed`, {
          kind,
          error: error.message,
        })
      },
    )
  }
}
