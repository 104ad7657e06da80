// Gets a controller its place in the quorum by rule.ts, and has its member run while the list of voters has it.

import { DiskError } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import { NetworkError } from '../../../../host/network.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { Task } from '../../../../host/scheduling/task.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { OutageLog } from '../../../metadata/outage-log.ts'
import type { ListenerAddress } from '../../../network/listeners.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { type Announcement, type Description, stateOf } from './calls.ts'
import type { VoterDirectory } from './directory.ts'
import { type Beginning, intentOf } from './intent.ts'
import { type KnownVoters, type Poll, responsesIn } from './known-voters.ts'
import { decideByHealth } from './list/health.ts'
import { firstList, idsIn, type ListedVoter, newVoter, type VoterList, voterIn } from './list/list.ts'
import { isStoppedToLeave } from './list/next-change.ts'
import type { Reconciler } from './list/reconciler.ts'
import type { Supervisor } from './member/supervisor.ts'
import { type Intent, type KnownQuorum, nextStep, type Step } from './rule.ts'
import { refusalText, waitText } from './waits.ts'

const POLL_INTERVAL_MS = 100
const WAIT_LOG_MS = 5000

export interface PlaceOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly beginning: Beginning
  readonly endpoints: readonly ListenerAddress[]
  readonly directory: VoterDirectory
  readonly known: KnownVoters
  readonly member: Supervisor
  readonly reconciler: Reconciler
  /** Stands for the directory's nonce once that is spent. */
  readonly processId: string
  readonly describe: () => Description
  readonly announcement: () => Announcement
}

/** How the member is started. */
type Launch =
  | { readonly as: 'member' | 'initial voter' }
  | { readonly as: 'successor'; readonly admittingVoterId: number; readonly memberIds: readonly number[] }

export class Place {
  intent: Intent
  /** Why this node can never join with its settings and its directories. */
  refusal: string | null = null
  readonly #options: PlaceOptions
  readonly #task: Task
  /** Opens the member's socket for each new voter. */
  readonly #listening: Task
  /** Stops the member of a leaving voter, and has it start again if the others need it. */
  readonly #leaving: Task
  readonly #wait: OutageLog
  #isObserving = false
  #isStoppedToLeave = false

  constructor(options: PlaceOptions) {
    const { host, beginning, member } = options
    this.#options = options
    this.intent = intentOf(beginning, [])
    this.#task = new Task(host, () => this.#step())
    this.#leaving = new Task(host, () => this.#leave())
    this.#listening = new Task(host, () => member.listen().then(() => null), {
      job: "opening the sockets of the voter's etcd",
      retry: { firstMs: POLL_INTERVAL_MS, maxMs: WAIT_LOG_MS },
      log: (error) => host.logger.warn("a socket of the voter's etcd cannot be opened", { error: String(error) }),
    })
    this.#wait = new OutageLog(host, {
      failing: 'waiting to join the voters',
      recovered: 'joining the voters',
      intervalMs: WAIT_LOG_MS,
    })
  }

  start(): void {
    const { known, member } = this.#options
    known.onChange(() => {
      this.#listening.wake()
      this.#leaving.wake()
      if (this.isObserver) void member.endRun()
      if (this.isObserver || this.#isObserving) this.#task.wake()
    })
    this.#isStoppedToLeave = this.#listed?.state === 'leaving'
    this.#leaving.wake()
    this.#listening.wake()
    this.#task.wake()
  }

  async stop(): Promise<void> {
    this.#task.stop()
    this.#leaving.stop()
    this.#listening.stop()
    await this.#options.member.stop()
  }

  /** The node follows a quorum whose list lacks it. */
  get isObserver(): boolean {
    return this.#options.directory.quorum !== null && this.#listed === undefined
  }

  /** As `Description` has it. */
  get nonce(): string | null {
    const { directory, member, processId } = this.#options
    return directory.nonce ?? (member.isUnusable ? processId : null)
  }

  /** Why the node's member does not serve; null if it does, or if the node needs none. */
  get problem(): string | null {
    const { member, reconciler } = this.#options
    if (this.isObserver) return null
    if (this.#isStoppedToLeave) return 'it is being removed'
    if (member.isOpen) return member.problem && (reconciler.problem ?? member.problem)
    return [this.refusal ?? this.#wait.problem ?? [], member.problem ?? []].flat().join('; ') || 'it is starting'
  }

  get #listed(): ListedVoter | undefined {
    const { known, config } = this.#options
    return known.quorum === null ? undefined : voterIn(known.quorum.list, config.nodeId)
  }

  /** Lasts for one run of the member. Returns the delay until the next attempt. */
  async #step(): Promise<number | null> {
    const { member } = this.#options
    try {
      if (this.isObserver) return this.#observe()
      this.#isObserving = false
      if (this.#isStoppedToLeave) return null
      const launch = await this.#plan()
      if (launch === null || this.#task.isStopped) return POLL_INTERVAL_MS
      await this.#run(launch)
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof NetworkError || error instanceof EtcdError)) throw error
      if (!this.#task.isStopped) this.#wait.failed(error.message)
    }
    return member.restarts.next()
  }

  async #leave(): Promise<number | null> {
    const { known, member, describe } = this.#options
    const listed = this.#listed
    const wasStopped = this.#isStoppedToLeave
    const isLeaving = listed?.state === 'leaving'
    const { list } = known.quorum ?? {}
    this.#isStoppedToLeave =
      isLeaving &&
      (await decideByHealth(known, describe(), (health) => isStoppedToLeave(list!, listed.nodeId, health, wasStopped)))
    if (this.#isStoppedToLeave) await member.endRun()
    else if (wasStopped) this.#task.wake()
    return isLeaving ? POLL_INTERVAL_MS : null
  }

  /** A member's id is used for only one stay in the list, so that a late call for it cannot hit a later stay. */
  #observe(): null {
    const { host, config, directory, known, member } = this.#options
    if (directory.nonce === null || directory.isInitialVoter) {
      directory.giveUpMember()
      member.onReplaced()
    }
    member.restarts.reset()
    if (this.#isObserving) return null
    this.#isObserving = true
    const wasRemoved = known.quorum!.list.removedIds.includes(config.nodeId)
    const state = wasRemoved ? 'has been removed from the voters' : 'is no voter yet'
    host.logger.info(`this node ${state}; milena cluster voters add ${config.nodeId} makes it one`)
    return null
  }

  /** null: the node has to wait, or has become an observer. */
  async #plan(): Promise<Launch | null> {
    const { host, directory, known, member } = this.#options
    directory.renewIfLost()
    if (directory.quorum === null) known.forget()
    if (directory.isInitialVoter) return { as: 'initial voter' }
    if (directory.nonce === null && !member.isUnusable) return { as: 'member' }
    const poll = await known.poll((soFar) => ['replace', 'observe'].includes(this.#decide(soFar).action))
    if (poll.isComplete) this.intent = intentOf(this.#options.beginning, poll.silent.length === 0 ? poll.namedIds : [])
    const step = this.#decide(poll)
    this.refusal = null
    if (step.action === 'replace') return this.#replace(step)
    // A member that seems unusable gives up its log only if the others do not need it.
    if (directory.nonce === null) return this.isObserver ? null : { as: 'member' }
    // A new connection to the same address may lead to another node.
    if (step.action === 'wait' && step.reason === 'only itself') known.disconnect()
    if (step.action === 'wait') this.#wait.failed(waitText(known, poll, step, this.intent))
    else if (step.action === 'refuse') this.refusal = refusalText(step, stateOf(this.#options.describe()))
    else if (step.action === 'bootstrap') {
      known.follow({
        bootstrap: { ...step.bootstrap, id: randomUuid(host.random) },
        list: this.#firstList(step.initialVoterIds),
      })
    } else known.follow(step.quorum)
    if (step.action === 'observe') directory.save(known.quorum!)
    return step.action === 'bootstrap' || step.action === 'follow' ? { as: 'initial voter' } : null
  }

  #decide(poll: Poll): Step {
    const { beginning, describe, processId } = this.#options
    const own = stateOf(describe())
    const areAllHeard = poll.isComplete && poll.silent.length === 0
    const responses = responsesIn(poll).map(stateOf)
    return nextStep({ ...own, nonce: own.nonce ?? processId }, responses, areAllHeard, beginning.mayBeAlone)
  }

  /** The list has the addresses at which this node has reached the voters. Each later stores its advertised ones. */
  #firstList(initialVoterIds: readonly number[]): VoterList {
    const { config, known, endpoints } = this.#options
    if (this.intent.source === 'voters') return firstList(initialVoterIds)
    const voters = initialVoterIds.map((nodeId) => {
      const { host, port } = known.entryOf(nodeId)
      const isUnnamed = nodeId === config.nodeId && port === 0
      return newVoter(nodeId, isUnnamed ? endpoints : [{ name: known.listenerName, host, port }])
    })
    return { ...firstList(initialVoterIds), epoch: 1, voters }
  }

  async #replace({ quorum, admittingVoterIds }: Step & { readonly action: 'replace' }): Promise<Launch> {
    const { host, known, member, reconciler, announcement } = this.#options
    known.follow(quorum)
    await member.chooseProgram()
    const admittingVoterId = admittingVoterIds[host.random.below(admittingVoterIds.length)]!
    await known.clientOf(admittingVoterId).announce(announcement())
    const memberIds = await reconciler.addOwnMember(admittingVoterId)
    if (this.#listed?.state === 'joining') host.logger.info('this node is being added, and copies the metadata')
    else host.logger.warn('this voter has lost its state, and copies it from the other voters')
    // The poll takes the new address to all voters, whose members have to reach the new one.
    void known.poll()
    return { as: 'successor', admittingVoterId, memberIds }
  }

  async #run(launch: Launch): Promise<void> {
    const { host, directory, known, member, reconciler } = this.#options
    if (launch.as !== 'successor') await member.chooseProgram()
    if (this.#task.isStopped || this.#isStoppedToLeave) return
    const quorum = (): KnownQuorum => known.quorum!
    if (this.#listed === undefined) return directory.save(quorum())
    if (launch.as === 'initial voter') directory.prepareBootstrap(quorum())
    if (launch.as === 'successor') {
      directory.setMemberAside()
      directory.spendNonce(quorum())
      member.onReplaced()
    }
    this.#wait.succeeded()
    const { bootstrap, list } = quorum()
    await member.run({
      memberIds:
        launch.as === 'successor'
          ? launch.memberIds
          : launch.as === 'initial voter'
            ? list.initialVoterIds
            : idsIn(list),
      quorumId: bootstrap.id,
      isInitialVoter: launch.as === 'initial voter',
      // A new member asks any other for its id, and one that lags would tell it the id of its predecessor.
      earlyIds: launch.as === 'successor' ? [launch.admittingVoterId] : [],
      onOpened: () => {
        directory.syncMemberFolders()
        if (launch.as === 'initial voter') directory.spendNonce(quorum())
        host.timers.after(0, () => reconciler.wake())
      },
      isLeaving: () => (this.#listed?.state ?? 'leaving') === 'leaving',
    })
  }
}
