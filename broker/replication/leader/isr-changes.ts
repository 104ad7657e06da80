// Sends leaders' ISR proposals to the controller (AlterPartition), all that wait in one request and one request at a
// time, and sends each again until it is decided. Source: AlterPartitionManager.

import type { Host } from '../../../host/host.ts'
import { Task } from '../../../host/scheduling/task.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import type { IsrProposer } from '../role.ts'
import type { IsrProposal } from './isr.ts'

type Request = RequestOf<'AlterPartition'>
type Response = ResponseInputOf<'AlterPartition'>
type Decision = Response['topics'][number]['partitions'][number]

export interface IsrChangesOptions {
  readonly host: Host
  readonly sender: () => { readonly brokerId: number; readonly brokerEpoch: bigint }
  /** Sends once: a retry that the leader does not know of could be applied after it was told of a refusal. */
  readonly send: (request: Request) => Promise<Response>
  /** What a proposal has to wait for before it is sent, if anything. It does not hold up other proposals. */
  readonly prepare: (proposer: IsrProposer) => Promise<void> | null
}

const RETRY_MS = 50
/** The controller decides a request in one turn. */
const MAX_PER_REQUEST = 1000
const RECOVERED = 0

/** The controller did not apply the proposal, and the partition's state is what the leader knows. */
export const REFUSED: ReadonlySet<number> = new Set([
  ErrorCode.INELIGIBLE_REPLICA,
  ErrorCode.OPERATION_NOT_ATTEMPTED,
  ErrorCode.INVALID_REQUEST,
])

/** The partition has changed at the controller. The proposal stays pending until that change arrives as metadata. */
const SUPERSEDED: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.INVALID_UPDATE_VERSION,
  ErrorCode.NEW_LEADER_ELECTED,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

export class IsrChanges {
  /** For metrics: requests that failed and proposals that were not accepted. */
  failedCount = 0
  readonly #options: IsrChangesOptions
  readonly #waiting = new Set<IsrProposer>()
  readonly #task: Task

  constructor(options: IsrChangesOptions) {
    this.#options = options
    this.#task = new Task(options.host, () => this.#sendWaiting(), 'changing in-sync replicas')
  }

  submit(proposer: IsrProposer): void {
    const preparing = this.#options.prepare(proposer)
    if (preparing === null) this.#enqueue(proposer)
    else void preparing.then(() => this.#enqueue(proposer))
  }

  #enqueue(proposer: IsrProposer): void {
    this.#waiting.add(proposer)
    this.#task.schedule(0)
  }

  stop(): void {
    this.#task.stop()
  }

  async #sendWaiting(): Promise<number | null> {
    const sent = new Map<IsrProposer, IsrProposal>()
    for (const proposer of this.#waiting) {
      if (sent.size === MAX_PER_REQUEST) break
      this.#waiting.delete(proposer)
      if (proposer.proposal !== null) sent.set(proposer, proposer.proposal)
    }
    if (sent.size === 0) return null
    const decisions = await this.#send(sent)
    if (this.#task.isStopped) return null
    let isAllDecided = true
    for (const [proposer, proposal] of sent) {
      if (this.#apply(proposer, proposal, decisions.get(`${proposer.topicId}-${proposer.index}`))) continue
      isAllDecided = false
      this.#waiting.add(proposer)
    }
    if (this.#waiting.size === 0) return null
    return isAllDecided ? 0 : RETRY_MS
  }

  /** The decisions by partition; none if the request failed. */
  async #send(proposals: ReadonlyMap<IsrProposer, IsrProposal>): Promise<Map<string, Decision>> {
    const { host, send } = this.#options
    const decisions = new Map<string, Decision>()
    let problem: string | null = null
    try {
      const { errorCode, topics } = await send(this.#request(proposals))
      if (errorCode !== ErrorCode.NONE) problem = errorName(errorCode)
      for (const { topicId, partitions } of problem === null ? topics : []) {
        for (const decision of partitions) decisions.set(`${topicId}-${decision.partitionIndex}`, decision)
      }
    } catch (error) {
      problem = String(error)
    }
    if (problem !== null) {
      this.failedCount++
      host.logger.debug('AlterPartition failed and will be retried', { partitions: proposals.size, error: problem })
    }
    return decisions
  }

  #request(proposals: ReadonlyMap<IsrProposer, IsrProposal>): Request {
    const sender = this.#options.sender()
    const byTopic = Map.groupBy(proposals, ([{ topicId }]) => topicId)
    const topics = Array.from(byTopic, ([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(([{ index }, { leaderEpoch, partitionEpoch, members }]) => ({
        partitionIndex: index,
        leaderEpoch,
        partitionEpoch,
        newIsr: members.map(({ brokerId }) => brokerId),
        newIsrWithEpochs: members.map((member) => ({ ...(member.brokerId === sender.brokerId ? sender : member) })),
        leaderRecoveryState: RECOVERED,
      })),
    }))
    return { ...sender, topics }
  }

  /** False: the proposer has to be asked again. */
  #apply(proposer: IsrProposer, proposal: IsrProposal, decision: Decision | undefined): boolean {
    const { logger } = this.#options.host
    const partition = `${proposer.topic}-${proposer.index}`
    if (decision?.errorCode === ErrorCode.NONE) {
      logger.debug('ISR change accepted', { partition, isr: decision.isr.join(',') })
      proposer.onProposalAccepted(proposal, decision.isr, decision.partitionEpoch)
      return true
    }
    if (decision !== undefined) {
      this.failedCount++
      logger.debug('ISR change not accepted', { partition, error: errorName(decision.errorCode) })
      if (SUPERSEDED.has(decision.errorCode)) return true
    }
    if (decision !== undefined && REFUSED.has(decision.errorCode)) proposer.onProposalRefused(proposal)
    else proposer.onProposalNoResponse(proposal)
    return proposer.proposal === null
  }
}
