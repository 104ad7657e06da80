// The broken rules of recovery after a crash or a loss of the metadata. mutations.ts lists them with the others.

const IN_RECOVERY_CAMPAIGN = { workloads: [], faults: ['replicas', 'beyondModel'], campaign: 'recovery' } as const
const AFTER_ROLLBACK = { ...IN_RECOVERY_CAMPAIGN, faults: ['rollback', 'oneEtcd'] } as const
const afterLoss = (...rows: string[]) => ({ ...IN_RECOVERY_CAMPAIGN, faults: ['lostMetadata', 'once', ...rows] })
/** For rules that matter only beyond the model of faults, where a campaign demands just that the records are kept. */
const IN_COMPARISON_TEST = { workloads: [], faults: [], test: 'test/broker/replication/log-comparison.test.ts' }
const WITHOUT_COPIES = ['oneEtcd', 'oldEtcd', 'lostCopies']

export const RECOVERY_MUTATIONS = {
  'recovered metadata is chosen by its history, not by its offset': {
    file: 'broker/controller/backends/recovery/choice.ts',
    original: 'other === one || isOriginal(one, other, sources)',
    broken: 'one.image.offset >= other.image.offset',
    ...afterLoss('oneEtcd', 'oldEtcd', 'emptyNode', 'raisedRetention'),
  },
  'recovered metadata deletes nothing before the confirmation': {
    file: 'broker/controller/backends/recovery/restored-image.ts',
    original: '...holdDeletions(image),',
    broken: '',
    ...afterLoss(...WITHOUT_COPIES, 'raisedRetention'),
  },
  'recovered metadata skips producer ids': {
    file: 'broker/controller/backends/recovery/restored-image.ts',
    original: 'BigInt(gaps) * PRODUCER_ID_GAP',
    broken: '0n',
    ...afterLoss(...WITHOUT_COPIES, 'newLeaders'),
  },
  'recovered metadata keeps an unknown log that only the journal has': {
    file: 'broker/replication/log-dirs/log-placement.ts',
    original: 'directory.keepJournaledLogs(isReplica)',
    broken: 'continue',
    ...afterLoss(...WITHOUT_COPIES, 'newTopic', 'crashedNodes'),
  },
  'recovered metadata elects no log of a fork': {
    file: 'broker/controller/partitions/survivor-elections.ts',
    original: 'withoutForked(all)',
    broken: 'all',
    ...afterLoss('oneController', 'oldController', 'staleNode', 'newTopic'),
  },
  'a partition on an absent disk does not begin again': {
    file: 'broker/replication/log-dirs/missing-logs.ts',
    original: 'if (this.#hasOtherLeader(topic, index)) return',
    broken: 'return',
    ...IN_RECOVERY_CAMPAIGN,
    faults: ['absentDisk', 'once'],
  },
  'a restarted replica copies what it lacks before it leads': {
    file: 'broker/replication/elections/log-comparison.ts',
    original: 'if (source !== undefined &&',
    broken: 'if (false &&',
    workloads: ['records'],
    faults: ['damagedTail', 'restoredBackup'],
  },
  'a restarted replica waits for an eligible replica that is still starting': {
    file: 'broker/replication/elections/log-comparison.ts',
    original: "? 'certain' : 'possible'",
    broken: "? 'certain' : null",
    ...IN_COMPARISON_TEST,
  },
  'records that may be committed are set aside before a truncation': {
    file: 'broker/replication/follower/follower.ts',
    original: 'if (mayBeCommitted) await broker.setAside',
    broken: 'if (false) await broker.setAside',
    ...IN_RECOVERY_CAMPAIGN,
  },
  'what a copy lacks is set aside before the swap': {
    file: 'broker/replication/follower/follower.ts',
    original: 'if (sharedEndOffset < original.logEndOffset) await',
    broken: 'if (false) await',
    ...AFTER_ROLLBACK,
  },
  'a partial copy does not replace a log': {
    file: 'broker/replication/follower/follower.ts',
    original: 'Math.max(copy.endOffset, copy.sharedEndOffset, this.#leaderHighWatermark)',
    broken: '1',
    ...IN_RECOVERY_CAMPAIGN,
  },
  'compacted records are not truncated': {
    file: 'broker/replication/follower/follower.ts',
    original: 'if (mayBeCommitted && offset > log.logStartOffset &&',
    broken: 'if (false &&',
    ...AFTER_ROLLBACK,
  },
  'the end of a wait is reported as an unclean election': {
    file: 'broker/replication/elections/log-comparison.ts',
    original: 'mayLose: !isComplete ||',
    broken: 'mayLose:',
    ...IN_COMPARISON_TEST,
  },
  'nobody waits once every replica has responded': {
    file: 'broker/controller/partitions/survivor-elections.ts',
    original: 'return replicas.every(canBeAsked) &&',
    broken: 'return false &&',
    ...IN_RECOVERY_CAMPAIGN,
  },
  'two replicas are put together only if no deleted key can return': {
    file: 'broker/replication/repair/log-rebuild.ts',
    original: 'copy.gaplessEndOffset = purgedOffset',
    broken: '',
    workloads: [],
    faults: [],
    test: 'test/broker/replication/recovery-rule.slow.ts',
  },
  'a replicated log checks its leader epochs when it is opened': {
    file: 'storage/log/recovery/recovery.ts',
    original: 'leaderEpoch === undefined ? null : yield* checkEpochs(',
    broken: 'true ? null : yield* checkEpochs(',
    workloads: [],
    faults: [],
    test: 'test/storage/log/epoch-check.test.ts',
  },
  'an unconfirmed gap before the last batch of a replica is damage': {
    file: 'storage/log/recovery/recovery.ts',
    original: 'replicatedEpoch === undefined || cleanShutdown ? Number',
    broken: 'true ? Number',
    workloads: [],
    faults: [],
    test: 'test/storage/log/compacted-recovery.test.ts',
  },
}
