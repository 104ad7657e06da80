// Keeps a replica from removing tombstones and markers while another one copies its log for a repair. The repairing
// replica stays in the ISR, so nothing else would stop a tombstone from going after its record has been copied.
//
//   hold ──▶ copy, renewing the hold ──▶ confirm that the hold has lasted ──▶ swap the copy in ──▶ release
//
// A hold expires, because its owner may die. The owner learns of that, or of a restart, and discards its copy.

import type { Host, Timer } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'
import { bool, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'

const HOLD_MS = 30_000
const RENEW_MS = HOLD_MS / 4
const CALL_TIMEOUT_MS = 5000
/** A broker repairs one replica at a time, so only the holds of failed attempts add up. */
const MAX_HOLDS = 1000

const REQUEST = { topicId: uuid(), index: int32(), holdId: string(), isFirst: bool(), isLast: bool() }
const HoldPurging = privateCall('HoldPurging', versions(0, 0, { flexible: 0 }), REQUEST, { isHeld: bool() })

interface HeldPartition {
  hold(hold: { reason: 'repair'; purging: 0 }): () => void
}

interface Hold {
  readonly partition: HeldPartition
  readonly release: () => void
  expiry: Timer | null
}

export interface PurgeHoldsOptions {
  readonly host: Host
  readonly calls: PrivateCalls
  readonly find: (topicId: string, index: number) => HeldPartition | undefined
}

export class PurgeHolds {
  readonly #options: PurgeHoldsOptions
  /** The holds of other brokers on this one's replicas, by id. */
  readonly #granted = new Map<string, Hold>()

  constructor(options: PurgeHoldsOptions) {
    this.#options = options
    options.calls.serve(HoldPurging, (request) => ({ isHeld: this.#grant(request) }))
  }

  /**
   * Runs `copy` while the source holds its tombstones. After its last read, `copy` asks whether the hold has lasted.
   * Resolves to false without copying if the source grants no hold, as Kafka does not.
   */
  async during(
    sourceId: number,
    { topicId, index }: { readonly topicId: string; readonly index: number },
    copy: (hasLasted: () => Promise<boolean>) => Promise<boolean>,
  ): Promise<boolean> {
    const { host, calls } = this.#options
    const holdId = Buffer.from(host.random.fill(new Uint8Array(16))).toString('hex')
    const send = async (isFirst: boolean, isLast: boolean): Promise<boolean> => {
      const request = { topicId, index, holdId, isFirst, isLast }
      return (await calls.toBroker(sourceId, HoldPurging, request, CALL_TIMEOUT_MS))?.isHeld === true
    }
    if (!(await send(true, false))) return false
    const renewal = every(host.timers, RENEW_MS, () => void send(false, false))
    try {
      return await copy(() => send(false, false))
    } finally {
      renewal.cancel()
      void send(false, true)
    }
  }

  stop(): void {
    for (const holdId of this.#granted.keys()) this.#end(holdId)
  }

  #grant({ topicId, index, holdId, isFirst, isLast }: Body<typeof REQUEST>): boolean {
    const { host, find } = this.#options
    const partition = find(topicId, index)
    if (isFirst && partition !== undefined && !this.#granted.has(holdId) && this.#granted.size < MAX_HOLDS) {
      this.#granted.set(holdId, { partition, release: partition.hold({ reason: 'repair', purging: 0 }), expiry: null })
    }
    const hold = this.#granted.get(holdId)
    if (hold === undefined) return false
    hold.expiry?.cancel()
    if (isLast) this.#end(holdId)
    else hold.expiry = host.timers.after(HOLD_MS, () => this.#end(holdId))
    return hold.partition === partition
  }

  #end(holdId: string): void {
    const hold = this.#granted.get(holdId)
    this.#granted.delete(holdId)
    hold?.expiry?.cancel()
    hold?.release()
  }
}
