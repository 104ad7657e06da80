// What a limiter needs of its share partition.

import type { ShareKey } from '../../coordinator/share/share-machine.ts'
import type { Partition } from '../../replication/partition.ts'
import type { InFlightRecords } from '../share/in-flight/in-flight-records.ts'
import type { RecordOrders } from '../share/order/record-orders.ts'
import type { ShareGroupSettings } from '../share/share-group-settings.ts'

export interface LimitedShare {
  readonly key: ShareKey
  readonly partition: Partition
  readonly settings: ShareGroupSettings
  readonly records: InFlightRecords | null
  readonly orders: RecordOrders | null
  readonly readableEnd: number
  followLogStart(): void
  saveEnded(offsets: readonly number[]): Promise<number>
  wake(): void
}
