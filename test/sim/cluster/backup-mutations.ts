// The safety rules of restore points, for mutations.ts.

const backup = (workloads: string[], faults: string[]) => ({
  workloads: ['disaster', 'restore', 'uncollected', ...workloads],
  faults,
  campaign: 'combined' as const,
})

export const BACKUP_MUTATIONS = {
  'backup: a restored partition commits only on enough disks': {
    file: 'broker/replication/leader/leader.ts',
    original: 'return broker.awaitsRestoredReplicas(',
    broken: 'return false && broker.awaitsRestoredReplicas(',
    ...backup([], ['preferredElection']),
  },
  'backup: the coordinators commit nothing during a barrier': {
    file: 'broker/tiering/points/broker-barrier.ts',
    original: 'this.#releases.push(partition.leader.holdCommits())',
    broken: '',
    ...backup(['transactions', 'manyPoints'], ['preferredElection']),
  },
  'backup: a restore commits the transactions that were decided': {
    file: 'broker/tiering/points/compose.ts',
    original: '{ ...saved!, commits }',
    broken: 'saved!',
    ...backup(['transactions'], ['slowDisk']),
  },
  'backup: compaction stays below a barrier until it is uploaded': {
    file: 'broker/tiering/points/partition-barrier.ts',
    original: ', compaction: stableOffset',
    broken: '',
    ...backup(['transactions', 'wholeBackups', 'manyPoints'], ['slowBucket']),
  },
  'backup: a copy that lacks a tombstone is replaced': {
    file: 'broker/tiering/points/backup-uploader.ts',
    original: '!isCompacted(log) || log.purgedOffset <= endOffset',
    broken: 'true',
    ...backup(['transactions', 'wholeBackups', 'manyPoints'], ['refusedTopics']),
  },
  'backup: a tail that lacks a tombstone is replaced': {
    file: 'broker/tiering/packs/packer.ts',
    original: 'const kept = isCompacted(log) &&',
    broken: 'const kept = false &&',
    ...backup(['transactions', 'wholeBackups', 'manyPoints'], ['refusedTopics']),
  },
  'backup: a merge leaves the packs of the older kept points': {
    file: 'broker/tiering/points/references.ts',
    original: '(startOffset === null) packs.add(name)',
    broken: '(startOffset === null) lastKey === this.#readKey && packs.add(name)',
    ...backup(['wholeBackups'], ['crashedMerge']),
  },
  'backup: records leave the disk only when a point has them': {
    file: 'broker/tiering/partition-tier.ts',
    original: 'Math.max(this.savedOffset, ',
    broken: 'Math.max(this.endOffset, ',
    ...backup(['manyPoints'], ['preferredElection']),
  },
  'backup: the collector spares the older kept points': {
    file: 'broker/tiering/points/references.ts',
    original: 'Math.min(startOffset, floors.get(name) ?? startOffset)',
    broken: 'startOffset',
    ...backup([], ['preferredElection']),
  },
  'backup: a partial point keeps the earlier positions': {
    file: 'broker/tiering/points/compose.ts',
    original: 'const later = hasAllRecords ?',
    broken: 'const later = true ?',
    ...backup(['transactions'], ['refusedTopics']),
  },
  'backup: a partial point takes no new transactions': {
    file: 'broker/tiering/points/compose.ts',
    original: ' && !hasTransactions',
    broken: '',
    ...backup(['transactions'], ['refusedTopics']),
  },
  'backup: a partial point keeps the records that its groups have yet to read': {
    file: 'broker/tiering/points/compose.ts',
    original: 'if (to <= from) return false',
    broken: 'return false',
    ...backup(['manyPoints'], ['refusedTopics']),
  },
  'backup: retention waits for the confirmation': {
    file: 'broker/config/confirmation.ts',
    original: 'withHold(config, { reason, compaction })',
    broken: 'config',
    ...backup([], ['preferredElection']),
  },
  'backup: inherited points stay until the confirmation': {
    file: 'broker/tiering/points/point-writer.ts',
    original: "marker === null ? '' : keyOf(marker)",
    broken: "''",
    ...backup([], ['preferredElection']),
  },
  'backup: topics keep the settings of the lost brokers': {
    file: 'broker/tiering/points/topic-defaults.ts',
    original: 'return own[name] !== value &&',
    broken: 'return false &&',
    ...backup([], ['preferredElection']),
  },
  'backup: released records are saved only with their progress': {
    file: 'broker/tiering/points/compose.ts',
    original: ' || lacksProgress',
    broken: '',
    workloads: [],
    faults: [],
    test: 'test/broker/tiering/restored-delay.test.ts',
  },
}
