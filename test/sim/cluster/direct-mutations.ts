// The rules of direct writes. Most are left to the crashes of one log directory, where no replica hides a loss.

const inCrashes = { workloads: [], faults: [], test: 'test/storage/durability/journal/journal-crash.slow.ts' }

export const DIRECT_MUTATIONS = {
  'an fsync waits for the write of deferred bytes in flight': {
    file: 'storage/durability/sync-run.ts',
    original: 'if (segment.output.writer?.isWriting) {',
    broken: 'if (false) {',
    ...inCrashes,
  },
  'the blocks of a direct write are not written through the page cache meanwhile': {
    file: 'storage/segment/segment-file.ts',
    original: 'this.#writer?.supersedeDirect()',
    broken: '',
    ...inCrashes,
  },
  'a direct write of the journal waits for a durable head': {
    file: 'storage/durability/journal/journal-file.ts',
    original: ' || this.#durableGeneration !== this.generation',
    broken: '',
    ...inCrashes,
  },
  'a direct write of the journal includes its fsync': {
    file: 'storage/durability/journal/journal-file.ts',
    original: "openDirect?.('durable')",
    broken: "openDirect?.('plain')",
    workloads: ['records'],
    faults: ['blackout'],
  },
}
