// AllocateProducerIds (67): broker to controller: a fresh block of producer ids.

import { int16, int32, int64, request, response, versions } from '../../schema.ts'

export const AllocateProducerIdsRequest = request('AllocateProducerIds', 67, versions(0, 0, { flexible: 0 }), {
  brokerId: int32(),
  brokerEpoch: int64({ default: -1n }),
})

export const AllocateProducerIdsResponse = response('AllocateProducerIds', 67, versions(0, 0, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  producerIdStart: int64(),
  producerIdLen: int32(),
})
