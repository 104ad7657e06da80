// AddRaftVoter (80): adds a voter to the metadata quorum (KIP-853).

import { array, bool, int16, int32, request, response, string, uuid, versions } from '../../schema.ts'
import { VoterListener } from '../common-structs.ts'

export const AddRaftVoterRequest = request('AddRaftVoter', 80, versions(0, 1, { flexible: 0 }), {
  clusterId: string({ nullable: true }),
  timeoutMs: int32(),
  voterId: int32(),
  voterDirectoryId: uuid(),
  listeners: array(VoterListener),
  ackWhenCommitted: bool({ since: 1, default: true }),
})

export const AddRaftVoterResponse = response('AddRaftVoter', 80, versions(0, 1, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
})
