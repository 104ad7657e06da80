// The safety rules of tiered storage, for mutations.ts.

const tiered = (workloads: string[], faults: string[]) => ({
  workloads: ['tiering', ...workloads],
  faults,
  campaign: 'combined' as const,
})

export const TIERING_MUTATIONS = {
  'tiering: an object stays while it has a record that is not deleted': {
    file: 'broker/tiering/collector.ts',
    original: '=> endOffset <= offset,',
    broken: '=> endOffset <= offset + 1,',
    ...tiered(['trimmedStream', 'survivingTiers'], ['outage']),
  },
  'tiering: an object stays while a kept point refers to it': {
    file: 'broker/tiering/collector.ts',
    original: 'Math.min(startOf(manifest), floor)',
    broken: 'startOf(manifest)',
    ...tiered(['trimmedStream', 'survivingTiers'], ['slowBucket']),
  },
  'tiering: orphans are deleted': {
    file: 'broker/tiering/collector.ts',
    original: 'await this.#delete([...keys])',
    broken: 'await this.#delete([])',
    ...tiered(['keptStream', 'collected'], ['flakyBucket']),
  },
  'tiering: an object that a trim has replaced stays while a kept point refers to it': {
    file: 'broker/tiering/collector.ts',
    original: 'if (await this.#refersTo(trees, key)) keys.delete(key)',
    broken: 'await this.#refersTo(trees, key)',
    test: 'test/broker/tiering/copy-trimmer.slow.ts',
    workloads: [],
    faults: [],
  },
  'tiering: a read from the bucket names the aborted transactions': {
    file: 'broker/tiering/partition-tier.ts',
    original: 'lastOffset >= offset && firstOffset < upperBound',
    broken: 'false',
    ...tiered(['transactions'], ['outage']),
  },
  'tiering: a replica that lacks uploaded records goes on after them': {
    file: 'broker/tiering/alignment.ts',
    original: "if (log.logEndOffset < endOffset) return 'restarts'",
    broken: "if (log.logEndOffset < endOffset) return 'continues'",
    ...tiered(['keptStream', 'restoredTiers'], ['outage']),
  },
}
