// Reads the quorum's voters from control records (KIP-853), so that snapshots can record them again.

import { KRaftVersionRecord, VotersRecord } from '../../../protocol/messages/control-records.ts'
import { isControl } from '../../../protocol/records/batch.ts'
import { controlTypeOf } from '../../../protocol/records/control.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import { readBatch } from '../../../protocol/records/record.ts'
import type { QuorumVoters } from './quorum.ts'

/** The last set of voters in the batches; null if they contain none. */
export function readVoters(parts: readonly Uint8Array[]): QuorumVoters | null {
  const { kraftVersion, voters } = readQuorumRecords(parts)
  return voters === null ? null : { kraftVersion, voters }
}

/** The storage tool's option --no-initial-controllers leaves a kraft.version without voters. */
export function readQuorumRecords(parts: readonly Uint8Array[]) {
  let kraftVersion = 0
  let voters: QuorumVoters['voters'] | null = null
  for (const { bytes, view, position } of eachBatch(parts)) {
    if (!isControl(view, position)) continue
    for (const { key, value } of readBatch(bytes, view, position)) {
      if (value === null) continue
      const type = controlTypeOf(key)
      if (type === 'kraftVersion') kraftVersion = KRaftVersionRecord.decode(value, 0).kraftVersion
      else if (type === 'kraftVoters') voters = VotersRecord.decode(value, 0).voters
    }
  }
  return { kraftVersion, voters }
}
