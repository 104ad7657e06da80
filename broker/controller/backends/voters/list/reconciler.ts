// Takes the steps of next-change.ts that fall to this voter: those for its own member, and the leader's.

import type { Host } from '../../../../../host/host.ts'
import { Task } from '../../../../../host/scheduling/task.ts'
import type { EtcdEndpoint } from '../../../../config/etcd.ts'
import { OutageLog } from '../../../../metadata/outage-log.ts'
import { EtcdAdmin } from '../../etcd/admin.ts'
import { EtcdClient } from '../../etcd/client.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import type { KnownVoters } from '../known-voters.ts'
import { nodeIdOfPeerUrl, peerUrl } from '../member/member-process.ts'
import type { Supervisor } from '../member/supervisor.ts'
import { decideByHealth } from './health.ts'
import { ListStore } from './list-store.ts'
import { type Change, nextAsLeader, nextToJoin, type View } from './next-change.ts'

const IDLE_MS = 1000
/** While a change is under way, or this voter's member is new. */
const BUSY_MS = 100
/** The list changes only when a voter or an operator acts, so it rarely changes twice during a few reads. */
const MAX_READS = 5

export interface ReconcilerOptions {
  readonly host: Host
  readonly nodeId: number
  readonly known: KnownVoters
  readonly member: Supervisor
  /** Of another voter's member. */
  readonly endpointOf: (nodeId: number) => EtcdEndpoint
}

type Decide = (view: View) => Change | null

export class Reconciler {
  readonly #options: ReconcilerOptions
  readonly #task: Task
  readonly #outage: OutageLog
  readonly #open = new Set<{ close(): void }>()
  /** Which of the other voters a learner asks next. */
  #turn = 0

  constructor(options: ReconcilerOptions) {
    this.#options = options
    this.#task = new Task(options.host, () => this.#step())
    this.#outage = new OutageLog(options.host, {
      failing: 'a change of the voters has to wait',
      recovered: 'the change of the voters goes on',
    })
  }

  /** Why the last step could not be taken. */
  get problem(): string | null {
    return this.#outage.problem
  }

  wake(): void {
    this.#task.wake()
  }

  stop(): void {
    this.#task.stop()
    for (const one of this.#open) one.close()
  }

  /**
   * Adds a learner for this voter at that voter's member, in place of any former member. Resolves to the node ids of
   * all members. Rejects with EtcdError.
   */
  async addOwnMember(admittingVoterId: number): Promise<number[]> {
    const { nodeId, endpointOf } = this.#options
    // This voter's former member and another voter's learner may have to go first.
    for (let count = 0; count < 3; count++) {
      const { change, view } = await this.#take(endpointOf(admittingVoterId), (one) => nextToJoin(one, nodeId, null))
      if (change?.action === 'add learner') return [...view.members.map((member) => member.nodeId), nodeId]
    }
    throw new EtcdError('unavailable', 'other voters are joining at the same time')
  }

  async #step(): Promise<number> {
    const { member, known } = this.#options
    const { list } = known.quorum ?? {}
    const isBusy = member.isOpen && (!member.isServing || list!.voters.some(({ state }) => state !== 'voting'))
    try {
      const change = member.isOpen ? await this.#stepOfMember() : null
      this.#outage.succeeded()
      if (change !== null) return 0
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      const isExpected = /in sync with leader|only promote a learner/.test(error.message)
      if (!isExpected && !this.#task.isStopped && member.isOpen) this.#outage.failed(error.message)
    }
    return isBusy ? BUSY_MS : IDLE_MS
  }

  async #stepOfMember(): Promise<Change | null> {
    const { host, nodeId, known, member, endpointOf } = this.#options
    // The supervisor reports a member that does not respond.
    const status = await this.#using(new EtcdAdmin(host, member.endpoint), (admin) => admin.status().catch(asNull))
    if (status?.isLeader) return (await this.#take(member.endpoint, (view) => nextAsLeader(view, nodeId))).change
    const { otherIds } = known
    if (!status?.isLearner || otherIds.length === 0) return null
    // A learner serves no calls for members. The turn moves on only if the voter that was asked does not serve.
    const admittingVoter = endpointOf(otherIds[this.#turn++ % otherIds.length]!)
    const decide: Decide = (view) => {
      this.#turn = otherIds.indexOf(admittingVoter.voterId!)
      return nextToJoin(view, nodeId, status.memberId)
    }
    return (await this.#take(admittingVoter, decide)).change
  }

  /** All reads and the call go to one member, whose list of members is then at least as new as the list of voters. */
  #take(endpoint: EtcdEndpoint, decide: Decide) {
    const { host, nodeId, known, member } = this.#options
    return this.#using(new EtcdClient(host, [endpoint]), (client) =>
      this.#using(new EtcdAdmin(host, endpoint), async (admin) => {
        const store = new ListStore(client, known)
        const view = await readView(store, admin)
        const own = { nodeId, isServing: member.isServing, hasStartedMember: member.isStarted }
        const change = await decideByHealth(known, own, (health) => decide({ ...view, ...health }))
        if (change !== null) await this.#apply(change, view, admin, store)
        return { change, view }
      }),
    )
  }

  async #apply(change: Change, view: Pick<View, 'list'>, admin: EtcdAdmin, store: ListStore): Promise<void> {
    const { host, nodeId } = this.#options
    if (change.action === 'wait') throw new EtcdError('unavailable', change.reason)
    if (change.action === 'write') await store.change((list) => (list.epoch === view.list.epoch ? change.list : list))
    else if (change.action === 'add learner') await admin.addLearner(peerUrl(nodeId))
    else if (change.action === 'hand over to') await admin.handOverTo(change.member.id)
    else if (change.action === 'remove') await admin.removeMember(change.member.id)
    else {
      await admin.promote(change.member.id)
      host.logger.info('this voter has copied the metadata, and votes')
    }
  }

  /** A stop ends the calls in flight. */
  async #using<Client extends { close(): void }, Result>(client: Client, use: (client: Client) => Promise<Result>) {
    this.#open.add(client)
    if (this.#task.isStopped) client.close()
    try {
      return await use(client)
    } finally {
      this.#open.delete(client)
      client.close()
    }
  }
}

/** A member that was added after the list was read would otherwise seem to be of no voter. */
async function readView(store: ListStore, admin: EtcdAdmin): Promise<Pick<View, 'list' | 'members'>> {
  let before = await store.read()
  for (let count = 0; count < MAX_READS; count++) {
    const members = (await admin.members()).map(({ peerUrl: url, ...rest }) => ({
      ...rest,
      nodeId: nodeIdOfPeerUrl(url),
    }))
    const after = await store.read()
    if (after.revision === before.revision) return { list: after.list, members }
    before = after
  }
  throw new EtcdError('unavailable', 'the list of voters keeps changing')
}

function asNull(error: unknown): null {
  if (error instanceof EtcdError) return null
  throw error
}
