// Gives a loaded share partition the order that its group's and its topic's settings ask for, also as they change.

import type { Host } from '../../../../host/host.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { AgeOrder } from './age-order.ts'
import { FairLookAhead, type OrderedShare } from './fair-look-ahead.ts'
import { KeyOrder } from './key-order.ts'
import type { RecordOrder } from './record-order.ts'

export class RecordOrders {
  readonly byAge: AgeOrder
  readonly #host: Host
  readonly #share: OrderedShare
  readonly #records: InFlightRecords
  readonly #onBug: (error: unknown) => void
  #fifoOrder: KeyOrder | null = null
  #lookAhead: FairLookAhead | null = null

  constructor(host: Host, share: OrderedShare, records: InFlightRecords, onBug: (error: unknown) => void) {
    this.#host = host
    this.#share = share
    this.#records = records
    this.#onBug = onBug
    this.byAge = new AgeOrder(records, () => share.onSkipped())
  }

  get current(): RecordOrder {
    this.#followSettings()
    return this.#fifoOrder ?? this.#lookAhead?.order ?? this.byAge
  }

  /** Null unless the group is a fair one, or is limited by key. */
  get lookAhead(): FairLookAhead | null {
    this.#followSettings()
    return this.#lookAhead
  }

  stop(): void {
    this.#lookAhead?.stop()
  }

  #followSettings(): void {
    const [share, records] = [this.#share, this.#records]
    const { limiter, settings } = share
    const blocking = limiter?.limits.isByKey ? limiter : null
    const isFifo = settings.isFifo && blocking === null
    const isFair = blocking !== null || (!isFifo && settings.isQueue && share.partition.log.config.isFair)
    const before = this.#lookAhead
    const staysFair = isFair && before?.maxDeliveryCount === settings.maxDeliveryCount && before.blocking === blocking
    if (staysFair || (isFifo && this.#fifoOrder !== null)) return
    records.onChange = null
    records.lookAheadMemory.roomAt(0)
    this.stop()
    this.#fifoOrder = isFifo ? new KeyOrder(records, () => share.onSkipped()) : null
    this.#lookAhead = isFair ? new FairLookAhead(this.#host, share, records, this.byAge, blocking, this.#onBug) : null
  }
}
