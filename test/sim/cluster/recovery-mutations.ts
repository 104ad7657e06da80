// The broken rules of recovery after a crash. mutations.ts lists them with the others.

export const RECOVERY_MUTATIONS = {
  'a restarted replica copies what it lacks before it leads': {
    file: 'broker/replication/leader-recovery.ts',
    original: 'if (source === undefined) this.#finish(election)',
    broken: 'if (true) this.#finish(election)',
    workloads: ['records'],
    faults: ['damagedTail', 'restoredBackup'],
  },
  'a restarted replica waits for an eligible replica that is still starting': {
    file: 'broker/replication/log-comparison.ts',
    original: 'isAwaited(brokerId))) return maxWaitMs',
    broken: 'isAwaited(brokerId))) return 0',
    workloads: ['records'],
    faults: ['damagedTail', 'deletedFolders'],
  },
  'an unfinished copy outlasts a restart': {
    file: 'broker/replication/leader-recovery.ts',
    original: 'const copy = formerEndOffset > 0 ?',
    broken: 'const copy = false ?',
    workloads: [],
    faults: [],
    test: 'test/broker/replication/interrupted-copy.slow.ts',
  },
  'a replicated log checks its leader epochs when it is opened': {
    file: 'storage/log/recovery.ts',
    original: 'if (leaderEpoch === undefined) return null',
    broken: 'return null',
    workloads: ['records'],
    faults: ['damagedTail'],
  },
  'an unconfirmed gap before the last batch of a replica is damage': {
    file: 'storage/log/recovery.ts',
    original: 'replicatedEpoch === undefined || cleanShutdown ? Number',
    broken: 'true ? Number',
    workloads: ['compacted'],
    faults: ['damagedTail'],
  },
}
