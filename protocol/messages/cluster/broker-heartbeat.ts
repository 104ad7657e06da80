// BrokerHeartbeat (63): a broker reports its metadata offset to the controller, and may ask to be fenced or shut down.

import { array, bool, int16, int32, int64, request, response, uuid, versions } from '../../schema.ts'

export const BrokerHeartbeatRequest = request('BrokerHeartbeat', 63, versions(0, 2, { flexible: 0 }), {
  brokerId: int32(),
  brokerEpoch: int64({ default: -1n }),
  currentMetadataOffset: int64(),
  wantFence: bool(),
  wantShutDown: bool(),
  offlineLogDirs: array(uuid(), { since: 1, tag: 0 }),
  cordonedLogDirs: array(uuid(), { since: 2, nullable: true, tag: 1, default: null }),
})

export const BrokerHeartbeatResponse = response('BrokerHeartbeat', 63, versions(0, 2, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  isCaughtUp: bool(),
  isFenced: bool({ default: true }),
  shouldShutDown: bool(),
})
