// The bodies of the metadata log's control records: leader changes, snapshot headers and footers, and voter sets. Their
// keys and the transaction markers are in records/control.ts.

import { array, type Infer, int16, int32, int64, record, struct, uuid, versions } from '../schema.ts'
import { VoterListener } from './common-structs.ts'

export const LeaderChangeMessageVoter = {
  voterId: int32(),
  voterDirectoryId: uuid({ since: 1 }),
}

export const LeaderChangeMessage = record('LeaderChangeMessage', -1, versions(0, 1, { flexible: 0 }), {
  version: int16(),
  leaderId: int32(),
  voters: array(LeaderChangeMessageVoter),
  grantingVoters: array(LeaderChangeMessageVoter),
})

export const SnapshotHeaderRecord = record('SnapshotHeaderRecord', -1, versions(0, 0, { flexible: 0 }), {
  version: int16(),
  lastContainedLogTimestamp: int64(),
})

export const SnapshotFooterRecord = record('SnapshotFooterRecord', -1, versions(0, 0, { flexible: 0 }), {
  version: int16(),
})

export const KRaftVersionRecord = record('KRaftVersionRecord', -1, versions(0, 0, { flexible: 0 }), {
  version: int16(),
  kraftVersion: int16(),
})

export const VotersVoter = {
  voterId: int32(),
  voterDirectoryId: uuid(),
  endpoints: array(VoterListener),
  kraftVersionFeature: struct({ minSupportedVersion: int16(), maxSupportedVersion: int16() }),
}

export const VotersRecord = record('VotersRecord', -1, versions(0, 0, { flexible: 0 }), {
  version: int16(),
  voters: array(VotersVoter),
})
export type VotersRecord = Infer<typeof VotersRecord>
