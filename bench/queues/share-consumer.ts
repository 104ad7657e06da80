// A share consumer that accepts everything and parses no record, so that it measures the broker. As Kafka's consumer
// does, it sends the acknowledgements of one fetch with the next.

import type { ResponseOf } from '../../protocol/apis.ts'
import { ACCEPT } from '../../protocol/share-record-state.ts'
import { Admin } from '../load/admin.ts'
import type { Queue } from './service.ts'

export type Fetched = ResponseOf<'ShareFetch'>['responses'][number]['partitions'][number]

export interface ShareConsumerOptions {
  readonly partition: number
  readonly maxRecords: number
  /** Asked before each fetch. Once it is false, the last acknowledgements are sent. */
  readonly goesOn: () => boolean
  readonly onFetched?: (fetched: Fetched) => void
  /** Called once the broker has confirmed that many more. */
  readonly onAccepted: (count: number) => void
}

const FINAL_EPOCH = -1

export async function consumeShared(bootstrap: string, queue: Queue, options: ShareConsumerOptions): Promise<void> {
  const { partition: partitionIndex, maxRecords } = options
  const client = new Admin(bootstrap)
  const member = { groupId: queue.groupId, memberId: crypto.randomUUID() }
  const limits = { maxWaitMs: 100, minBytes: 1, maxBytes: 4 << 20, maxRecords, batchSize: maxRecords }
  let acquired: Fetched['acquiredRecords'] = []
  for (let epoch = 0, isLast = false; !isLast; epoch++) {
    isLast = epoch > 0 && !options.goesOn()
    const acknowledgementBatches = acquired.map((range) => ({ ...range, acknowledgeTypes: [ACCEPT] }))
    const { errorCode, responses } = await client.ask('ShareFetch', 1, {
      ...member,
      ...limits,
      shareSessionEpoch: isLast ? FINAL_EPOCH : epoch,
      topics: [{ topicId: queue.topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }],
      forgottenTopicsData: [],
    })
    const fetched = responses[0]?.partitions[0]
    const failure = errorCode || fetched?.errorCode || fetched?.acknowledgeErrorCode
    if (failure) throw new Error(`ShareFetch of partition ${partitionIndex}: error ${failure}`)
    options.onAccepted(acquired.reduce((sum, range) => sum + Number(range.lastOffset - range.firstOffset) + 1, 0))
    acquired = fetched?.acquiredRecords ?? []
    if (fetched !== undefined) options.onFetched?.(fetched)
  }
  client.close()
}
