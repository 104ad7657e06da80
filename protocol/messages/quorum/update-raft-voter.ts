// UpdateRaftVoter (82): a voter reports its endpoints and supported versions.

import { array, int16, int32, request, response, string, struct, uuid, versions } from '../../schema.ts'
import { VoterListener } from '../common-structs.ts'

export const UpdateRaftVoterRequest = request('UpdateRaftVoter', 82, versions(0, 0, { flexible: 0 }), {
  clusterId: string({ nullable: true }),
  currentLeaderEpoch: int32(),
  voterId: int32(),
  voterDirectoryId: uuid(),
  listeners: array(VoterListener),
  kraftVersionFeature: struct({ minSupportedVersion: int16(), maxSupportedVersion: int16() }),
})

export const CurrentLeader = {
  leaderId: int32({ default: -1 }),
  leaderEpoch: int32({ default: -1 }),
  host: string(),
  port: int32(),
}

export const UpdateRaftVoterResponse = response('UpdateRaftVoter', 82, versions(0, 0, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  currentLeader: struct(CurrentLeader, { tag: 0 }),
})
