// The rules of overlapping fsyncs, for the table in mutations.ts.

const inCrashes = { workloads: [], faults: [], test: 'test/storage/durability/journal/journal-crash.slow.ts' }

export const OVERLAP_MUTATIONS = {
  'overlapping journal records count in their order': {
    file: 'storage/durability/journal/journal-writer.ts',
    original: "'record')\n    this.#reportEnded()",
    broken: "'record')\n    slot.report()",
    ...inCrashes,
    test: 'test/storage/durability/overlapping-syncs.test.ts',
  },
  'overlapping journal records are fsynced through separate handles': {
    file: 'storage/durability/journal/journal-file.ts',
    original: 'slotIndex === 0 ? this.#open()',
    broken: 'true ? this.#open()',
    ...inCrashes,
    test: 'test/storage/durability/journal/write-slot.test.ts',
  },
  'the end of a batch counts only with the fsync of its start': {
    file: 'storage/durability/log-sync.ts',
    original: 'this.#entries!.distrust()',
    broken: '{}',
    ...inCrashes,
    test: 'test/storage/durability/whole-blocks.test.ts',
  },
  'overlapping fsyncs of a log count in their order': {
    file: 'storage/durability/log-sync.ts',
    original: '    run.hasEnded = true\n',
    broken: '    run.hasEnded = true\n    this.#runs = [run, ...this.#runs.filter((other) => other !== run)]\n',
    ...inCrashes,
  },
  'no overlapping fsync counts after another has failed': {
    file: 'storage/durability/log-sync.ts',
    original: 'for (const other of this.#runs) other.cap(0)',
    broken: '{}',
    ...inCrashes,
    test: 'test/storage/durability/overlapping-syncs.test.ts',
  },
}
