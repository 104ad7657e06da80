// Heartbeat (12): a member of a classic group keeps its session alive, and learns whether a rebalance is in progress.

import { int16, int32, request, response, string, versions } from '../../schema.ts'

export const HeartbeatRequest = request('Heartbeat', 12, versions(0, 4, { flexible: 4 }), {
  groupId: string(),
  generationId: int32(),
  memberId: string(),
  groupInstanceId: string({ since: 3, nullable: true, default: null }),
})

export const HeartbeatResponse = response('Heartbeat', 12, versions(0, 4, { flexible: 4 }), {
  throttleTimeMs: int32({ since: 1 }),
  errorCode: int16(),
})
