// A node that is one of several controller.quorum.voters. It gets its etcd member a place in the quorum (rule.ts),
// has that member run (member/), and carries its traffic.
//
//   member ─ Unix socket ─▶ this node ══ controller listener ══▶ other voter ─ Unix socket ─▶ its member

import { DiskError } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import type { EtcdProgram, LocalEtcd, SocketDirectory } from '../../../../host/local-etcd.ts'
import { type Connection, NetworkError } from '../../../../host/network.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { Task } from '../../../../host/scheduling/task.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import type { VoterEntry } from '../../../config/controllers.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { OutageLog } from '../../../metadata/outage-log.ts'
import { EtcdAdmin } from '../etcd/admin.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { endpointOf, type VoterAccess } from './access.ts'
import { type Description, stateOf } from './calls.ts'
import { otherVotersText, type VoterDirectory } from './directory.ts'
import { peerUrl } from './member/member-process.ts'
import { Supervisor } from './member/supervisor.ts'
import { OtherVoters } from './other-voters.ts'
import { type Founding, nextStep } from './rule.ts'
import { Tunnels } from './tunnels.ts'

const POLL_INTERVAL_MS = 100
const WAIT_LOG_MS = 5000

export interface VoterOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly voters: readonly VoterEntry[]
  readonly etcd: LocalEtcd
  readonly program: EtcdProgram
  readonly directory: VoterDirectory
  readonly sockets: SocketDirectory
  /** What the node's directories hold now. */
  readonly holdings: () => Pick<Description, 'clusterId' | 'hasMetadata'>
}

/** How the member is started. */
type Launch =
  | { readonly as: 'member' | 'founder'; readonly founding: Founding }
  | { readonly as: 'successor'; readonly founding: Founding; readonly sponsorId: number; readonly ids: number[] }

export class Voter {
  readonly others: OtherVoters
  readonly tunnels: Tunnels
  readonly member: Supervisor
  /** See `Description`. */
  beginsRestore = false
  /** Why this voter can never join with its settings. */
  refusal: string | null = null
  readonly #options: VoterOptions
  readonly #task: Task
  readonly #wait: OutageLog
  /** Identifies this process to a sponsor while the directory's nonce is spent. */
  readonly #processNonce: string
  /** Of the quorum for which the member is started. The directory has it only once the member may start. */
  #foundingId = ''

  constructor(options: VoterOptions) {
    const { host, config, voters, directory } = options
    this.#options = options
    this.#processNonce = randomUuid(host.random)
    this.others = new OtherVoters(voters.filter(({ nodeId }) => nodeId !== config.nodeId))
    this.tunnels = new Tunnels(host)
    this.member = new Supervisor({
      ...options,
      tunnels: this.tunnels,
      dataPath: directory.memberPath,
      voters: {
        own: () => voters.find(({ nodeId }) => nodeId === config.nodeId)!,
        others: () => this.others.entries,
        openTunnel: (nodeId, isPeer) => this.others.openTunnel(nodeId, this.#foundingId, isPeer),
        etcdVersionOf: async (nodeId) => {
          const found = await this.others.describe(nodeId)
          return typeof found === 'string' ? '' : found.etcdVersion
        },
        waitReason: () => this.problem ?? '',
      },
    })
    this.#task = new Task(host, () => this.#step())
    this.#wait = new OutageLog(host, {
      failing: 'waiting to join the voters',
      recovered: 'joining the voters',
      intervalMs: WAIT_LOG_MS,
    })
  }

  /** Needs `others.connectAs`. Rejects with NetworkError. */
  async start(): Promise<void> {
    await this.member.listen()
    this.#task.wake()
  }

  async stop(): Promise<void> {
    this.#task.stop()
    await this.member.stop()
    this.tunnels.close()
    this.others.close()
  }

  /** Why the member does not serve; null if it does. */
  get problem(): string | null {
    const { isOpen, problem } = this.member
    if (isOpen) return problem
    return [this.refusal ?? this.#wait.problem ?? [], problem ?? []].flat().join('; ') || 'it is starting'
  }

  /** null until the voter belongs to a quorum. */
  get access(): VoterAccess | null {
    const { voters, directory } = this.#options
    const { founding, nonce } = directory
    if (founding === null || nonce !== null) return null
    const remote = this.others.entries.map((voter) => this.#endpointAt(voter, founding))
    return { voters, founding, endpoints: [this.member.endpoint, ...remote] }
  }

  describe(): Description {
    const { config, voters, directory, holdings } = this.#options
    return {
      ...holdings(),
      nodeId: config.nodeId,
      voters: [...voters],
      nonce: directory.nonce ?? (this.member.isUnusable ? this.#processNonce : null),
      foundings: directory.founding === null ? [] : [directory.founding],
      isServing: this.problem === null,
      beginsRestore: this.beginsRestore,
      etcdVersion: this.member.etcdVersion,
    }
  }

  /** Serves VerifyVoter, which keeps a second machine with a voter's node.id from displacing that voter's member. */
  async refusalOf(nodeId: number, nonce: string): Promise<string | null> {
    const found = await this.others.describe(nodeId)
    const self = `voter ${this.#options.config.nodeId}`
    if (typeof found === 'string') return `${self} does not reach this node at the address of voter ${nodeId}: ${found}`
    return found.nonce === nonce ? null : `${self} finds another process at the address of voter ${nodeId}`
  }

  /** Serves OpenTunnel. Rejects with NetworkError, whose message is the refusal. */
  async connect(toId: number, foundingId: string, isPeer: boolean): Promise<Connection> {
    const { config, directory } = this.#options
    const refuse = (reason: string) => new NetworkError('refused', reason)
    if (toId !== config.nodeId) throw refuse(`voter ${config.nodeId} responds at its address`)
    if ((directory.founding?.id ?? foundingId) !== foundingId) {
      throw refuse('it belongs to another quorum: check its address and its disk, or restart a broker after a recovery')
    }
    if (this.tunnels.isFull) throw refuse('it has too many connections to its etcd process')
    return this.member.connect(isPeer)
  }

  #endpointAt(voter: VoterEntry, { id }: Founding): EtcdEndpoint {
    return endpointOf(voter, () => this.others.openTunnel(voter.nodeId, id, false))
  }

  /** Lasts for one run of the member. Returns the delay until the next attempt. */
  async #step(): Promise<number> {
    try {
      const launch = await this.#plan()
      if (launch === null || this.#task.isStopped) return POLL_INTERVAL_MS
      await this.#run(launch)
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof NetworkError || error instanceof EtcdError)) throw error
      if (!this.#task.isStopped) this.#wait.failed(error.message)
    }
    return this.member.restarts.next()
  }

  /** null: the voter has to wait. */
  async #plan(): Promise<Launch | null> {
    const { host, directory } = this.#options
    directory.renewIfLost()
    const { founding, nonce } = directory
    if (founding !== null && nonce !== null) return { as: 'founder', founding }
    if (founding !== null && !this.member.isUnusable) return { as: 'member', founding }
    const statuses = await this.others.pollStatus()
    const own = { ...stateOf(this.describe()), nonce: nonce ?? this.#processNonce }
    const responses = [...statuses.values()].flatMap((found) => (typeof found === 'string' ? [] : stateOf(found)))
    const step = nextStep(own, responses)
    this.refusal = null
    if (step.action === 'replace' && (founding ?? step.founding).id === step.founding.id) {
      return this.#replace(step.founding, step.sponsorIds[host.random.below(step.sponsorIds.length)]!, own.nonce)
    }
    // A member that seems unusable gives up its log only if the others do not need it.
    if (founding !== null) return { as: 'member', founding }
    if (step.action === 'follow') return { as: 'founder', founding: step.founding }
    if (step.action === 'found') return { as: 'founder', founding: { ...step.founding, id: randomUuid(host.random) } }
    if (step.action === 'wait') this.#wait.failed(this.others.waitText(statuses, step.reason, step.forIds))
    if (step.action === 'refuse') {
      this.refusal = `voter ${step.other.nodeId} ${otherVotersText(step.other.voterIds, own.voterIds)}`
    }
    return null
  }

  async #replace(founding: Founding, sponsorId: number, nonce: string): Promise<Launch> {
    const { host, config, voters } = this.#options
    await this.#chooseProgram(founding)
    await this.others.verifyAt(sponsorId, config.nodeId, nonce)
    const admin = new EtcdAdmin(host, this.#endpointAt(voters.find(({ nodeId }) => nodeId === sponsorId)!, founding))
    const urls = await admin.replaceMember(peerUrl(config.nodeId)).finally(() => admin.close())
    host.logger.warn('this voter has lost its state, and copies it from the other voters')
    const ids = voters.map(({ nodeId }) => nodeId).filter((id) => urls.includes(peerUrl(id)))
    return { as: 'successor', founding, sponsorId, ids }
  }

  #chooseProgram({ id }: Founding): Promise<void> {
    this.#foundingId = id
    return this.member.chooseProgram()
  }

  async #run(launch: Launch): Promise<void> {
    const { directory, voters } = this.#options
    const { founding } = launch
    if (launch.as !== 'successor') await this.#chooseProgram(founding)
    if (this.#task.isStopped) return
    if (launch.as === 'founder') directory.prepareFounding(founding)
    if (launch.as === 'successor') {
      directory.setMemberAside()
      directory.spendNonce(founding)
      this.member.onReplaced()
    }
    this.#wait.succeeded()
    await this.member.run({
      memberIds: launch.as === 'successor' ? launch.ids : voters.map(({ nodeId }) => nodeId),
      foundingId: founding.id,
      isFounder: launch.as === 'founder',
      // A new member asks any other for its id, and one that lags would tell it the id of its predecessor.
      earlyIds: launch.as === 'successor' ? [launch.sponsorId] : [],
      onOpened: () => {
        directory.syncMemberFolders()
        if (launch.as === 'founder') directory.spendNonce(founding)
      },
    })
  }
}
