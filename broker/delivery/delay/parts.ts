// What forwarders need of the broker.

import type { MovesParts, MovesStore } from '../../coordinator/moves/moves-store.ts'
import type { ProducerIds } from '../../coordinator/transaction/producer-ids.ts'
import type { Encryption } from '../../security/encryption/encryption.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import type { MovedRecords } from './moved-records.ts'

export interface DelayParts extends Omit<MovesParts, 'createTopics'> {
  readonly producerIds: ProducerIds
  readonly encryption: Pick<Encryption, 'inherit'>
  readonly shares: Pick<SharePartitions, 'cancelledIn' | 'copyMemory'>
  readonly moves: MovesStore
  readonly moved: MovedRecords
}
