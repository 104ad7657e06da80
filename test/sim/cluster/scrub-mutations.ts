// The safety rules of the scrub and of repairs, for mutations.ts.

const inTest = (test: string) => ({ workloads: [], faults: [], test })
const CLUSTER_TEST = inTest('test/broker/replication/scrub.slow.ts')
const STORAGE_TEST = inTest('test/storage/scrub.test.ts')

export const SCRUB_MUTATIONS = {
  'the scrub reads every log': {
    file: 'storage/scrub/scrubber.ts',
    original: 'if (name >= resumed.log)',
    broken: 'if (false)',
    workloads: ['records'],
    faults: ['liveRot'],
  },
  'the scrub checks leader epochs': {
    file: 'storage/log/repair/segment-check.ts',
    original: 'if (hasEpoch && hasWrongEpoch(',
    broken: 'if (false && hasWrongEpoch(',
    ...CLUSTER_TEST,
  },
  'the scrub goes on where it was before a restart': {
    file: 'storage/scrub/scrubber.ts',
    original: 'this.#progress ?? this.#load() ??',
    broken: 'this.#progress ??',
    ...STORAGE_TEST,
  },
  'a read does not skip missing records': {
    file: 'storage/log/read/log-reader.ts',
    original: 'if (!segmentList.allowsGapAfter(this.segment))',
    broken: 'if (false)',
    ...STORAGE_TEST,
  },
  'a missing first segment does not move the log start': {
    file: 'storage/log/recovery/missing-start.ts',
    original: 'if (startOffset >= baseOffset) return',
    broken: 'return',
    workloads: ['records'],
    faults: ['lostSegment'],
  },
  'a missing segment does not pass for compaction': {
    file: 'storage/log/recovery/segment-list.ts',
    original: 'this.#log.mayHaveGaps && this.#current() === null',
    broken: 'this.#log.mayHaveGaps',
    ...CLUSTER_TEST,
  },
  'a repair does not mix two replicas of a compacted log': {
    file: 'broker/replication/repair/replica-repairs.ts',
    original: 'this.#rebuild(repair, sourceId, isCompacted)',
    broken: 'this.#rebuild(repair, sourceId, false)',
    ...CLUSTER_TEST,
  },
  'a repair corrects the producer state': {
    file: 'storage/log/repair/segment-replay.ts',
    original: 'if (mayLackMarkers && !log.producers.lacksSequences)',
    broken: 'if (true)',
    ...STORAGE_TEST,
  },
  'no producer snapshot is written beyond a batch that was not replayed': {
    file: 'storage/log/partition-producers.ts',
    original: 'return this.lacksSequences ? () => {}',
    broken: 'return false ? () => {}',
    ...inTest('test/storage/every-call.test.ts'),
  },
}
