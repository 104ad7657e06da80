// WriteTxnMarkers (27), v0–2. KIP-98, KIP-664 (tools that end hanging transactions); v2: by whose rules a marker is.
//
// What coordinators send to leaders. The response is sent when the markers are committed.

import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { WriteTxnMarkersRequest } from '../../../../protocol/messages/transactions/write-txn-markers.ts'
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID } from '../../../../protocol/records/layout.ts'
import { addressedEpochs, isForEarlierLeader } from '../../../network/peers/addressed-epochs.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'

type Marker = WriteTxnMarkersRequest['markers'][number]

export const writeTxnMarkers = handler('WriteTxnMarkers', async (services, { markers }) => ({
  markers: await mapInWindows(markers, (marker) => write(services, marker), OUTER_WINDOW_SIZE),
}))

async function write({ markers, router }: Services, wanted: Marker) {
  const { producerId, producerEpoch, coordinatorEpoch, transactionResult, transactionVersion } = wanted
  const marker = { producerId, producerEpoch, coordinatorEpoch, committed: transactionResult, transactionVersion }
  const isNobody = producerId === NO_PRODUCER_ID || producerEpoch === NO_PRODUCER_EPOCH
  const writeTo = (name: string, index: number, addressedEpoch: number | undefined) => {
    if (isNobody) return ErrorCode.UNKNOWN_SERVER_ERROR
    const isLate = isForEarlierLeader(addressedEpoch, router.leaderEpochOf(name, index))
    return isLate ? ErrorCode.NOT_LEADER_OR_FOLLOWER : markers.write(marker, name, index)
  }
  const writeTopic = async ({ name, partitionIndexes, epochs }: ReturnType<typeof withEpochs>) => ({
    name,
    partitions: await mapInWindows(partitionIndexes, async (partitionIndex) => ({
      partitionIndex,
      errorCode: await writeTo(name, partitionIndex, epochs?.get(partitionIndex)),
    })),
  })
  const topics = await mapInWindows(wanted.topics.map(withEpochs), writeTopic, OUTER_WINDOW_SIZE)
  return { producerId, topics }
}

/** `epochs` has the leader epoch that the sender knew of each partition, if it is a coordinator that names them. */
function withEpochs(topic: Marker['topics'][number]) {
  const entries = addressedEpochs(topic).map((epoch, place) => [topic.partitionIndexes[place], epoch] as const)
  return { ...topic, epochs: entries.length === 0 ? null : new Map(entries) }
}
