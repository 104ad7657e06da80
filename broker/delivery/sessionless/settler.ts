// Sends acknowledgements and renewals to the leaders of their partitions, and retries while a leader changes.
// settle.ts has the rules that the leaders apply.

import type { Host } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { COORDINATOR_CHANGE_MS } from '../../coordinator/share/share-state-client.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import {
  ChangeLocks,
  type ChangeRequest,
  type LockChange,
  NOT_GIVEN,
  OUTCOME,
  RejectRecords,
  type Settlement,
  type Subscription,
} from './calls.ts'

export interface SettlerOptions {
  readonly host: Host
  readonly calls: PrivateCalls
  readonly leaderOf: (of: Subscription, partition: number) => number
  readonly isClosed: () => boolean
}

const RETRY_MS = 100
const CALL_TIMEOUT_MS = 15_000

export class Settler {
  readonly #options: SettlerOptions

  constructor(options: SettlerOptions) {
    this.#options = options
  }

  /** Each entry depends on those before it, so the leaders are called one after the other. */
  async inOrder(
    of: Subscription,
    entries: readonly Settlement[],
    isGivingBack: boolean,
    needsValidFirst = !isGivingBack,
  ): Promise<number[]> {
    const { host, leaderOf } = this.#options
    const endMs = host.clock.monotonic() + COORDINATOR_CHANGE_MS
    const outcomes: number[] = []
    for (let isRetry = false; outcomes.length < entries.length;) {
      const rest = entries.slice(outcomes.length)
      const leaderId = leaderOf(of, rest[0]!.partition)
      const end = rest.findIndex(({ partition }) => leaderOf(of, partition) !== leaderId)
      const request = {
        ...of,
        entries: (end < 0 ? rest : rest.slice(0, end)).map(changeOf),
        isStopped: isGivingBack || outcomes.some((outcome) => outcome !== OUTCOME.CONFIRMED),
        needsValidFirst: needsValidFirst && outcomes.length === 0,
        isIndependent: false,
      }
      const results = await this.#send(leaderId, request)
      if (results.every((outcome) => outcome === OUTCOME.UNAVAILABLE) && (await this.#pause(endMs))) {
        isRetry = true
        continue
      }
      for (const result of results) outcomes.push(isRetry ? afterRetry(result) : result)
      if (request.needsValidFirst && results[0]! >= OUTCOME.INVALID) return entries.map(() => outcomes[0]!)
      isRetry = false
    }
    return outcomes
  }

  /** Calls all leaders at once, and repeats only the entries whose leader was unavailable. */
  async each(of: Subscription, entries: readonly Settlement[]): Promise<number[]> {
    const { host, leaderOf } = this.#options
    const endMs = host.clock.monotonic() + COORDINATOR_CHANGE_MS
    const outcomes: number[] = entries.map(() => OUTCOME.UNAVAILABLE)
    // A renewal must not wait for the leader of the results.
    const hasResults = entries.some((entry) => entry.status === 'success' && entry.result !== undefined)
    const callOf = (entry: Settlement) =>
      `${leaderOf(of, entry.partition)} ${hasResults && entry.status === 'renew' ? 'renew' : kindOf(entry)}`
    let open = [...entries.keys()]
    for (let isRetry = false; open.length > 0 && (!isRetry || (await this.#pause(endMs))); isRetry = true) {
      const byCall = Map.groupBy(open, (at) => callOf(entries[at]!))
      open = []
      const sends = Array.from(byCall.values(), async (places) => {
        const first = entries[places[0]!]!
        const changes = places.map((at) => changeOf(entries[at]!))
        const results = await this.#sendEach(leaderOf(of, first.partition), of, kindOf(first), changes)
        for (const [index, result] of results.entries()) {
          if (result === OUTCOME.UNAVAILABLE) open.push(places[index]!)
          // With `followsRecord`, INVALID says that the record is gone, whichever attempt did that.
          else outcomes[places[index]!] = isRetry && !changes[index]!.followsRecord ? afterRetry(result) : result
        }
      })
      await Promise.all(sends)
    }
    return outcomes
  }

  /** Resolves to false, at once, if there is no time for another attempt. */
  async #pause(endMs: number): Promise<boolean> {
    const { host, isClosed } = this.#options
    if (host.clock.monotonic() >= endMs || isClosed()) return false
    await sleep(host.timers, RETRY_MS)
    return true
  }

  /** A release is sent as a success after a stop, which the leader gives back uncounted. */
  #sendEach(leaderId: number, of: Subscription, kind: CallKind, entries: LockChange[]): Promise<number[]> {
    const request = { ...of, entries, isStopped: kind === 'release', needsValidFirst: false, isIndependent: true }
    return this.#send(leaderId, request, kind === 'reject' ? RejectRecords : ChangeLocks)
  }

  async #send(leaderId: number, request: ChangeRequest, call = ChangeLocks): Promise<number[]> {
    const response = await this.#options.calls.toBroker(leaderId, call, request, CALL_TIMEOUT_MS)
    return response?.outcomes ?? request.entries.map(() => OUTCOME.UNAVAILABLE)
  }
}

/** Entries of different kinds cannot share a call. */
type CallKind = 'reject' | 'release' | 'change'
const kindOf = ({ status }: Settlement): CallKind => (status === 'reject' || status === 'release' ? status : 'change')

export function changeOf(entry: Settlement): LockChange {
  const { partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs, followsRecord = false } = entry
  const failure = entry.status === 'fail' || entry.status === 'reject' ? entry : null
  const success = entry.status === 'success' ? entry : null
  return {
    partition,
    offset,
    memberId,
    stateEpoch,
    leaderEpoch,
    expiresAtMs,
    isSuccess: failure === null,
    renewalMs: entry.status === 'renew' ? entry.renewalMs : NOT_GIVEN,
    delayMs: entry.status === 'fail' || entry.status === 'release' ? (entry.delayMs ?? NOT_GIVEN) : NOT_GIVEN,
    reason: failure?.reason ?? '',
    followsRecord,
    isUnstarted: entry.isUnstarted ?? false,
    result: success?.result ?? null,
    resultIndex: success?.resultIndex ?? 0,
    progress: entry.status === 'renew' ? (entry.progress ?? '') : '',
  }
}

/** An earlier attempt may have been applied, and then the lock is invalid for that reason. */
const afterRetry = (outcome: number): number => (outcome === OUTCOME.INVALID ? OUTCOME.UNAVAILABLE : outcome)
