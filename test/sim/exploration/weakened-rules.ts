// Rules of the product, each with a change to its source that weakens it, and small bounds within which that shows.

import type { Mutation } from '../cluster/mutations.ts'
import type { Bounds } from './search.ts'

export interface WeakenedRule {
  readonly patches: readonly Pick<Mutation, 'file' | 'original' | 'broken'>[]
  readonly bounds: Bounds
  readonly violation: RegExp
}

const ISR = 'broker/replication/leader/isr.ts'
const COMPARISON = 'broker/replication/elections/log-comparison.ts'
const PARTITION_CHANGE = 'broker/controller/partitions/partition-change.ts'
const ALTER_PARTITION = 'broker/controller/partitions/alter-partition.ts'

const LOSS = /is eligible, and has not fsynced an acknowledged record|leads without an acknowledged record/
const STANDSTILL = /no write is committed while \d stays dead/

const HAS_COMPARED = 'quorumCount(state, [state.leader, ...compared]) >= quorumSize'

const patch = (file: string, original: string, broken: string) => [{ file, original, broken }]

/** A record that all three replicas have fsynced. */
const SHARED_RECORD = [
  '1 appends a record',
  '1 fsyncs',
  ...[2, 3].flatMap((id) => [`${id} copies from its leader`, `${id} fsyncs`, `${id} acknowledges its offset`]),
]

export const WEAKENED_RULES: Readonly<Record<string, WeakenedRule>> = {
  'a follower acknowledges before its fsync': {
    patches: patch('broker/replication/follower/follower.ts', '? log.durableEndOffset :', '? log.logEndOffset :'),
    bounds: { records: 1, faults: 0, kinds: [] },
    violation: LOSS,
  },
  'a leader counts what a follower has only received': {
    patches: patch(ISR, 'Math.min(reportedOffset, receivedOffset)', 'receivedOffset'),
    bounds: { records: 1, faults: 0, kinds: [] },
    violation: LOSS,
  },
  'a report of a replaced process counts': {
    patches: patch(ISR, 'follower?.brokerEpoch !== brokerEpoch || ', ''),
    bounds: { records: 1, faults: 3, kinds: ['late fetch', 'crash', 'empty disk'] },
    violation: LOSS,
  },
  'a follower keeps the offset of a replaced process': {
    patches: patch(ISR, 'brokerEpoch === follower.brokerEpoch ? follower.endOffset', 'true ? follower.endOffset'),
    bounds: { records: 1, faults: 2, kinds: ['crash', 'empty disk'] },
    violation: LOSS,
  },
  'the high watermark ignores a proposed member': {
    patches: patch(ISR, 'const awaited = this.#pending?.maximal ?? this.members', 'const awaited = this.members'),
    bounds: { records: 1, faults: 1, kinds: ['lag'] },
    violation: LOSS,
  },
  'the high watermark advances below min ISR': {
    patches: patch(ISR, 'this.isBelowMinimum(minInsyncReplicas) || this.#isAnyFollowerListed)', 'false)'),
    bounds: { records: 1, faults: 1, kinds: ['lag'] },
    violation: LOSS,
  },
  'a follower joins below the high watermark': {
    patches: patch(ISR, 'fetchOffset < highWatermark || ', ''),
    bounds: { records: 1, faults: 1, kinds: ['lag'] },
    violation: LOSS,
  },
  'a follower joins below the start of the leader epoch': {
    patches: patch(ISR, 'fetchOffset < this.#epochStartOffset || ', ''),
    bounds: { records: 1, faults: 2, kinds: ['crash'] },
    violation: LOSS,
  },
  'a leader takes a refusal as final after a timeout': {
    patches: patch(ISR, 'if (pending.isInDoubt)', 'if (false)'),
    bounds: {
      records: 1,
      faults: 1,
      kinds: ['timeout'],
      prelude: [
        ...['1 proposes to drop [3] from the ISR', 'the controller decides on the proposal of 1'],
        ...['3 acknowledges its offset', 'the controller fences 3, which runs on and learns of that late'],
      ],
    },
    violation: LOSS,
  },
  'the controller ignores the partition epoch': {
    patches: patch(ALTER_PARTITION, 'if (partitionEpoch < partition.partitionEpoch)', 'if (false)'),
    bounds: { records: 1, faults: 2, kinds: ['timeout', 'lag'], prelude: ['1 proposes to drop [2] from the ISR'] },
    violation: LOSS,
  },
  'nobody checks the broker epoch of a joining follower': {
    patches: [
      ...patch(ISR, '(brokerEpoch !== UNKNOWN_BROKER_EPOCH && brokerEpoch !== epoch)', 'false'),
      ...patch(ALTER_PARTITION, 'brokerEpoch !== UNKNOWN_BROKER_EPOCH && brokerEpoch !== broker?.epoch', 'false'),
    ],
    bounds: { records: 1, faults: 3, kinds: ['late fetch', 'crash', 'empty disk'], prelude: SHARED_RECORD },
    violation: LOSS,
  },
  'an emptied disk stays eligible': {
    patches: patch(
      'broker/controller/brokers/directories.ts',
      "isEmptied ? 'everything' :",
      "isEmptied ? 'unsynced' :",
    ),
    bounds: { records: 1, faults: 2, kinds: ['power failure', 'empty disk'], prelude: SHARED_RECORD },
    violation: LOSS,
  },
  'a replica outside the last known ELR is a fallback candidate': {
    patches: patch(PARTITION_CHANGE, '? firstLive(lastKnownElr) :', '? firstLive(replicas) :'),
    bounds: { records: 1, faults: 1, kinds: ['power failure'], prelude: ['1 crashes'] },
    violation: LOSS,
  },
  'no replica is a fallback candidate': {
    patches: patch(PARTITION_CHANGE, ' ?? withQuorum()', ''),
    bounds: { records: 1, faults: 1, kinds: ['power failure'] },
    violation: STANDSTILL,
  },
  'a crashed replica needs a complete replica': {
    patches: patch(COMPARISON, HAS_COMPARED, 'false'),
    bounds: { records: 1, faults: 1, kinds: ['power failure'] },
    violation: STANDSTILL,
  },
  'the highest epoch always wins': {
    patches: patch(COMPARISON, 'return other.isSuperset ||', 'return true ||'),
    bounds: {
      records: 2,
      faults: 1,
      kinds: ['power failure'],
      prelude: [
        ...['1 appends a record', '3 copies from its leader', '1 crashes', 'the controller fences 1'],
        ...['2 appends a record', '2 crashes', 'the controller fences 2'],
      ],
    },
    violation: LOSS,
  },
  'no log is copied again for the committed records that it has got since': {
    patches: patch(COMPARISON, 'return !endsBeforeEpochs(source) &&', 'return false &&'),
    bounds: {
      records: 2,
      faults: 0,
      kinds: [],
      prelude: [
        ...['1 appends a record', '2 copies from its leader', 'the power fails', '1 starts', '2 starts', '3 starts'],
        ...['the controller unfences 1', 'the controller unfences 3', '3 asks 1 where its log ends'],
        ...['the controller unfences 2', 'the controller fences 3, which runs on and learns of that late'],
      ],
    },
    violation: /leads after an unclean election/,
  },
  'a crashed replica leads without a majority': {
    patches: patch(COMPARISON, HAS_COMPARED, 'true'),
    bounds: {
      records: 1,
      faults: 2,
      kinds: ['power failure', 'silent loss of shared records'],
      prelude: SHARED_RECORD,
    },
    violation: LOSS,
  },
  'one of two replicas is no quorum': {
    patches: patch(PARTITION_CHANGE, 'nodeCount === 2', 'false'),
    bounds: { records: 1, faults: 1, kinds: ['power failure'], isPair: true },
    violation: STANDSTILL,
  },
  'one of two replicas serves alone where a write needs both': {
    patches: patch(PARTITION_CHANGE, 'minInsyncReplicas === 1 && isElrEnabled', 'isElrEnabled'),
    bounds: {
      records: 1,
      faults: 2,
      kinds: ['power failure', 'silent loss of any records'],
      isPair: true,
      needsBoth: true,
    },
    violation: LOSS,
  },
  'the controller gives up one of two replicas without a report': {
    patches: patch(PARTITION_CHANGE, '(cannotReport || !isFsyncEvidence(image, next, config))', 'true'),
    bounds: { records: 1, faults: 1, kinds: ['power failure'], isPair: true },
    violation: STANDSTILL,
  },
  'a leader commits alone before its report': {
    patches: patch(ISR, ' || this.#isAnyFollowerListed) return UNKNOWN_OFFSET', ') return UNKNOWN_OFFSET'),
    bounds: { records: 1, faults: 1, kinds: ['crash'], isPair: true },
    violation: LOSS,
  },
}
