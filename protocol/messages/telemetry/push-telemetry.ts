// PushTelemetry (72): metrics of a client.

import { bool, bytes, int8, int16, int32, request, response, uuid, versions } from '../../schema.ts'

export const PushTelemetryRequest = request('PushTelemetry', 72, versions(0, 0, { flexible: 0 }), {
  clientInstanceId: uuid(),
  subscriptionId: int32(),
  terminating: bool(),
  compressionType: int8(),
  metrics: bytes(),
})

export const PushTelemetryResponse = response('PushTelemetry', 72, versions(0, 0, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
})
