// WriteTxnMarkers (27), v0–2. KIP-98, KIP-664 (tools that end hanging transactions); v2: by whose rules a marker is.
//
// What coordinators send to leaders. The response is sent when the markers are committed.

import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { WriteTxnMarkersRequest } from '../../../../protocol/messages/transactions/write-txn-markers.ts'
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID } from '../../../../protocol/records/layout.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'

export const writeTxnMarkers = handler('WriteTxnMarkers', async (services, { markers }) => ({
  markers: await mapInWindows(markers, (marker) => write(services, marker), OUTER_WINDOW_SIZE),
}))

async function write({ markers }: Services, wanted: WriteTxnMarkersRequest['markers'][number]) {
  const { producerId, producerEpoch, coordinatorEpoch, transactionResult, transactionVersion } = wanted
  const marker = { producerId, producerEpoch, coordinatorEpoch, committed: transactionResult, transactionVersion }
  const isNobody = producerId === NO_PRODUCER_ID || producerEpoch === NO_PRODUCER_EPOCH
  const writeTopic = async ({ name, partitionIndexes }: (typeof wanted.topics)[number]) => ({
    name,
    partitions: await mapInWindows(partitionIndexes, async (partitionIndex) => ({
      partitionIndex,
      errorCode: isNobody ? ErrorCode.UNKNOWN_SERVER_ERROR : await markers.write(marker, name, partitionIndex),
    })),
  })
  const topics = await mapInWindows(wanted.topics, writeTopic, OUTER_WINDOW_SIZE)
  return { producerId, topics }
}
