// The one controller cannot tell from its own disk that this was replaced or restored, and would then serve a fork of
// its cluster. Its brokers can tell, so its start-up check lasts until one of them follows its log.
//
//   start ──▶ held: no client is served ── HOLD_MS ──▶ serving ── a broker follows ──▶ established
//                  └── a broker reports stale metadata ───┴──▶ stopped, also after a restart
//
// Once a broker follows, no such report counts, so neither a stranger nor a stray broker can stop a working cluster. A
// log that has been in use yields only to its own registered brokers, and only if none of them follows during the hold.
// A new log yields to a broker of any cluster, until its node has run for NEW_LOG_MS.
//
// A new log knows no broker, so only a login and ACLs can tell its former brokers from strangers. A report without
// that proof stops the node only during the hold, and later makes it fail /readyz. A log that has yielded is no longer
// new, so the operator's decision is final.

import { type Disk, DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import type { Address } from '../../../host/network.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { RequestOf } from '../../../protocol/apis.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { replaceFile } from '../../../storage/checkpoint.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import { STALE_REPORT } from '../../metadata/fetch-messages.ts'
import type { Controller } from '../controller.ts'
import { RECOVER } from './seen-metadata.ts'

/** A broker calls every 100 ms, or within 1.6 s of the return of a machine that has dropped its packets. */
const HOLD_MS = 2000
const NEW_LOG_MS = 3_600_000
/** Files in the directory of the metadata log, so that they go when the log is replaced. Kafka ignores them. */
const NEW_FILE = 'milena-new-log'
const SUPERSEDED_FILE = 'milena-superseded'
/** A caller's cluster id is cut to this length in messages. */
const MAX_ID_LENGTH = 255
const LOOPBACK = /^(127\.[\d.]+|localhost|::1)$/

export function beforeFirstRecord(disk: Disk, directory: string): void {
  disk.makeDirectory(directory)
  replaceFile(disk, directory, NEW_FILE, 'No other broker has followed this metadata log yet.\n')
}

export const isSuperseded = (disk: Disk, directory: string): boolean => disk.exists(`${directory}/${SUPERSEDED_FILE}`)

export function supersededReason(caller: string): string {
  const found = `lacks the metadata that ${caller} has had from this controller, so it was replaced or rolled back`
  const ifRight = `delete ${SUPERSEDED_FILE} in it only if the caller is no broker of this cluster`
  return `${found}: mount its disk, or ${RECOVER}; ${ifRight}`
}

export interface StartupCheckOptions {
  readonly host: Host
  readonly controller: Controller
  readonly clusterId: string
  /** The directory of the metadata log. */
  readonly directory: string
  readonly listener: Address
}

export class StartupCheck {
  /** Resolves when this node's broker may start. Rejects with the failure, if that comes first. */
  readonly held: Promise<void>
  readonly failure: Promise<Error>
  /** For /readyz: a stale-metadata report that is unverified. It stands until a broker follows, or a restart. */
  staleReason: string | null = null
  readonly #options: StartupCheckOptions
  readonly #hold = Promise.withResolvers<void>()
  readonly #failure = Promise.withResolvers<Error>()
  readonly #timers: Timer[] = []
  /** The other nodes' brokers that the log had at the start. A later one cannot know more than the log. */
  readonly #formerIds: readonly number[]
  readonly #errors: LogRateLimiter
  #isNew: boolean
  #isHeld = true
  #hasFailed = false
  #reporterId: number | null = null

  constructor(options: StartupCheckOptions) {
    const { host, controller, directory, listener } = options
    this.#options = options
    this.#errors = new LogRateLimiter(host.clock)
    this.held = this.#hold.promise
    this.failure = this.#failure.promise
    // A start that has failed for another reason does not wait for the hold. `failure` has the same error.
    this.held.catch(() => {})
    this.#isNew = host.disk.exists(`${directory}/${NEW_FILE}`)
    controller.observers.onRequest = (request, isVerified) => this.#onFetch(request, isVerified)
    if (this.#isNew) this.#timers.push(host.timers.after(NEW_LOG_MS, () => this.#endNewLog()))
    // Single nodes with Kafka's sample configuration have a controller listener on loopback.
    const isFirstStart = this.#isNew && controller.image.brokers.size === 0 && !LOOPBACK.test(listener.host)
    const ids = [...controller.image.brokers.values()].map(({ id }) => id)
    this.#formerIds = ids.filter((id) => nodeOf(id) !== controller.quorum.nodeId)
    if (isFirstStart || this.#formerIds.length > 0) this.#timers.push(host.timers.after(HOLD_MS, () => this.#release()))
    else this.#release()
  }

  /** After a failure the controller's listener stays open for a while, so that every broker learns of the loss. */
  async close(): Promise<void> {
    this.#end()
    if (this.#hasFailed) await sleep(this.#options.host.timers, HOLD_MS)
  }

  #end(): void {
    this.#options.controller.observers.onRequest = null
    for (const timer of this.#timers) timer.cancel()
  }

  #onFetch({ clusterId, replicaId, replicaState, topics }: RequestOf<'Fetch'>, isVerified: boolean): void {
    const { quorum } = this.#options.controller
    const brokerId = Math.max(replicaId, replicaState.replicaId)
    const position = topics[0]?.partitions[0]
    if (position === undefined || clusterId === null || brokerId < 0 || brokerId === quorum.nodeId) return
    // This node's other cores share its disk, so their following proves nothing about the log.
    if (nodeOf(brokerId) === quorum.nodeId) return
    const offset = Number(position.fetchOffset)
    const caller = `broker ${brokerId} of cluster ${clusterId.slice(0, MAX_ID_LENGTH)}`
    if (clusterId !== this.#options.clusterId) {
      // Only a broker that has followed a controller at this address fetches from the middle of a log.
      if (this.#isNew && offset > 0) this.#objectToNewLog(caller, isVerified)
    } else if (offset === STALE_REPORT.endOffset) {
      if (this.#isNew) this.#objectToNewLog(caller, isVerified)
      else if (this.#formerIds.includes(brokerId)) this.#reporterId = brokerId
      if (!this.#isHeld) this.#release()
    } else if (offset === quorum.highWatermark && position.lastFetchedEpoch === quorum.leaderEpoch) {
      // A broker names no high watermark while it is still comparing this log with the one that it knows.
      if (position.highWatermark < 0n) return
      this.staleReason = null
      this.#end()
      this.#endNewLog()
      this.#hold.resolve()
    }
  }

  #objectToNewLog(caller: string, isVerified: boolean): void {
    if (isVerified || this.#isHeld) {
      this.#fail(caller)
      return
    }
    const message = 'a caller says that this controller has lost its metadata'
    const advice = `if the caller is right, stop this node, and mount its disk or ${RECOVER}`
    this.staleReason = `${message}: ${advice}`
    if (this.#errors.take()) this.#options.host.logger.error(message, { caller, advice })
  }

  #release(): void {
    this.#isHeld = false
    if (this.#reporterId === null) this.#hold.resolve()
    else this.#fail(`broker ${this.#reporterId}`)
  }

  #endNewLog(): void {
    if (!this.#isNew) return
    const { host, directory } = this.#options
    this.#isNew = false
    this.#tryWrite(() => {
      host.disk.remove(`${directory}/${NEW_FILE}`)
      host.disk.syncDirectory(directory)
    })
  }

  #fail(caller: string): void {
    const { host, directory } = this.#options
    const fault = new StorageFault(directory, supersededReason(caller))
    this.#end()
    this.#tryWrite(() => {
      replaceFile(host.disk, directory, SUPERSEDED_FILE, `${fault.message}\n`)
      this.#endNewLog()
    })
    this.#hasFailed = true
    this.#hold.reject(fault)
    this.#failure.resolve(fault)
  }

  /** Without the file, the next start decides again from the calls of the brokers. */
  #tryWrite(write: () => void): void {
    try {
      write()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#options.host.logger.warn('a marker of the metadata log cannot be updated', { error: error.message })
    }
  }
}
