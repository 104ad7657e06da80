// Fetches and periodic checks skip idle partitions. Each of these changes drops one of the wake-ups.

const PARTITION = 'broker/replication/partition.ts'
const BY_TEST = { test: 'test/broker/data/fetch/idle-partitions.test.ts', workloads: [], faults: [] }
const IN_CAMPAIGN = { workloads: ['records'], faults: ['outage', 'partition'] }

export const WAKE_UP_MUTATIONS = {
  'an append wakes an idle partition': {
    file: PARTITION,
    original: 'this.wake()\n    this.appendedSize += size',
    broken: 'this.appendedSize += size',
    ...BY_TEST,
  },
  'a new high watermark wakes an idle partition': {
    file: PARTITION,
    original: 'this.wake()\n    this.consumers?.notify()',
    broken: 'this.consumers?.notify()',
    ...BY_TEST,
  },
  'new metadata wakes an idle partition': {
    file: PARTITION,
    original: 'this.#replica.wake()\n    const isFirst',
    broken: 'const isFirst',
    ...IN_CAMPAIGN,
  },
  'a failure of its log wakes an idle partition': {
    file: PARTITION,
    original: 'onFailed(): void {\n    this.#replica.wake()',
    broken: 'onFailed(): void {',
    ...BY_TEST,
  },
  'a new log start offset wakes an idle partition': {
    file: 'storage/log/log-state.ts',
    original: 'advanceLogStart(offset)\n    this.listener.onChanged?.()',
    broken: 'advanceLogStart(offset)',
    ...BY_TEST,
  },
  'a change of the ACLs wakes an idle partition': {
    file: 'broker/data/fetch/session-reader.ts',
    original: 'one.aclChangeCount === other.aclChangeCount',
    broken: 'true',
    ...BY_TEST,
  },
  "a leader's response wakes an idle partition": {
    file: 'broker/replication/follower/replica-fetcher.ts',
    original: 'continue\n          this.#wake(fetched)',
    broken: 'continue',
    ...IN_CAMPAIGN,
  },
  "a mirror's new route wakes an idle partition": {
    file: 'broker/mirror/copy/partition-copy.ts',
    original: 'this.partition.idleWatchers.notify()\n    this.route = route',
    broken: 'this.route = route',
    ...BY_TEST,
    test: 'test/broker/mirror/fetcher.test.ts',
  },
  "a follower's late fetch wakes an idle partition": {
    file: 'broker/replication/leader/leader.ts',
    original: '?.hasSession) this.#replica.wake()',
    broken: '?.hasSession) this.#replica.activate()',
    ...BY_TEST,
  },
  "a follower's silence wakes an idle partition": {
    file: 'broker/replication/health/health.ts',
    original: 'replicas.active.wakeSessionsSilentSince(silentBeforeMs)',
    broken: '',
    ...BY_TEST,
  },
}
