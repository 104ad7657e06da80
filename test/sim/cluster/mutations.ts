// Safety rules, each with a change to the source that breaks it. break-rules.ts shows that the campaign notices.

import { LATE_MESSAGE_MUTATIONS } from '../late-messages/mutations.ts'
import { ACCESS_MUTATIONS } from './access-mutations.ts'
import { BACKUP_MUTATIONS } from './backup-mutations.ts'
import { CLOCK_MUTATIONS } from './clock-mutations.ts'
import { FENCING_MUTATIONS } from './fencing-mutations.ts'
import { GROUP_MUTATIONS } from './group-mutations.ts'
import { MIRROR_MUTATIONS } from './mirror-mutations.ts'
import { OVERLAP_MUTATIONS } from './overlap-mutations.ts'
import { PROBLEM_MUTATIONS } from './problem-mutations.ts'
import { QUEUE_MUTATIONS } from './queue-mutations.ts'
import { RECOVERY_MUTATIONS } from './recovery-mutations.ts'
import { SCRUB_MUTATIONS } from './scrub-mutations.ts'
import { TIERING_MUTATIONS } from './tiering-mutations.ts'
import { TRANSACTION_MUTATIONS } from './transaction-mutations.ts'
import { WAKE_UP_MUTATIONS } from './wake-up-mutations.ts'

export interface Mutation {
  /** From the root of the repository. */
  readonly file: string
  /** Occurs exactly once in the file. */
  readonly original: string
  readonly broken: string
  /** The rows of the campaign's tables that can expose the break. Leaving out the others only saves time. */
  readonly workloads: readonly string[]
  readonly faults: readonly string[]
  /** The break shows only in runs with automatic balancing. */
  readonly isBalanced?: true
  /** The campaign that has these rows, unless it is the cluster campaign. */
  readonly campaign?: 'recovery' | 'combined'
  /** A test file that detects the break in place of the campaign. */
  readonly test?: string
}

export const MUTATIONS: Readonly<Record<string, Mutation>> = {
  'a leader acknowledges only what it has fsynced': {
    file: 'broker/replication/leader/leader.ts',
    original: 'requiredAcks === ACKS_ALL && log.config.flushOnAcksAll) log.requestSync()',
    broken: 'requiredAcks === ACKS_ALL) log.config = { ...log.config, flushOnAcksAll: false }',
    workloads: ['records'],
    faults: ['blackout'],
  },
  'a follower that fetches during an fsync acknowledges only what is durable': {
    file: 'broker/replication/follower/follower.ts',
    original: 'return Math.min(this.#settledEndOffset, this.fetchOffset)',
    broken: 'return this.fetchOffset',
    workloads: ['records'],
    faults: ['preferredElection', 'slowDisk', 'pause'],
  },
  'the name of a new segment is durable before its records are': {
    file: 'storage/durability/sync-run.ts',
    original: 'if (this.error === null && this.covered.directoryCount > 0) this.#syncDirectories()',
    broken: 'if (false) this.#syncDirectories()',
    workloads: ['records'],
    faults: ['outage'],
  },
  'an old retry is a duplicate': {
    file: 'storage/producers/producer-entry.ts',
    original: 'return distance < entry.storedCount &&',
    broken: 'return false &&',
    workloads: ['retries'],
    faults: ['outage'],
  },
  'a batch before the first that a partition has seen is no duplicate': {
    file: 'storage/producers/producer-entry.ts',
    original: 'distance < entry.storedCount',
    broken: 'distance < MAX_STORED_COUNT',
    workloads: ['retries'],
    faults: ['outage'],
  },
  'an old retry is confirmed only when the original is committed': {
    file: 'storage/producers/producer-state.ts',
    original: 'verdict.lastOffset = batches[1]! - batches[2]! - 1',
    broken: 'verdict.lastOffset = NONE',
    workloads: ['retries'],
    faults: ['partition', 'blackout'],
  },
  'a leader whose disk hangs hands over': {
    file: 'broker/replication/health/disk-watch.ts',
    original: 'if (log.isSyncing) return log.durableEndOffset',
    broken: '',
    workloads: ['records'],
    faults: ['hungDisk'],
  },
  'a leader that its followers do not reach hands over': {
    file: 'broker/replication/health/health.ts',
    original: 'for (const id of stalled) cutOff.add(id)',
    broken: '',
    workloads: ['records'],
    faults: ['firewall'],
  },
  'an unhealthy leader is replaced only by a replica that has all committed records': {
    file: 'broker/controller/brokers/unhealthy-brokers.ts',
    original: 'const successors = healthy.filter((id) => isr.includes(id))',
    broken: 'if (healthy.length > 0) return { set: { isr: healthy, leader: healthy[0]! } }; const successors = healthy',
    workloads: [],
    faults: [],
    test: 'test/broker/replication/health/hand-over.slow.ts',
  },
  "a forwarder's repeated batch is dropped": {
    file: 'broker/delivery/delay/append-moved.ts',
    original: ' && !found.isStored',
    broken: '',
    workloads: ['delayed'],
    faults: ['outage', 'blackout'],
  },
  'a new forwarder repeats the last intent': {
    file: 'broker/delivery/delay/forwarder.ts',
    original: 'if (intent !== null) await',
    broken: 'if (false) await',
    workloads: ['delayed'],
    faults: ['outage', 'blackout'],
  },
  'a follower acknowledges only what it has fsynced': {
    file: 'broker/replication/follower/follower.ts',
    original: 'log.config.flushOnAcksAll || this.isCopying ? log.durableEndOffset : log.undeferredEndOffset',
    broken: 'log.writtenEndOffset',
    workloads: ['records'],
    faults: ['blackout', 'wipe'],
  },
  'the high watermark stands still below min.insync.replicas': {
    file: 'broker/replication/leader/isr.ts',
    original: 'if (this.isBelowMinimum(minInsyncReplicas) || this.#isAnyFollowerListed) return UNKNOWN_OFFSET',
    broken: '',
    workloads: ['records'],
    faults: ['outage', 'partition'],
  },
  'a follower is waited for until the controller has accepted its removal': {
    file: 'broker/replication/leader/isr.ts',
    original: 'isr.length > this.members.length ? isr : this.members',
    broken: 'isr',
    workloads: ['records'],
    faults: ['partition'],
  },
  'a follower joins the ISR only with all committed records': {
    file: 'broker/replication/leader/isr.ts',
    original: 'fetchOffset < highWatermark || fetchOffset < this.#epochStartOffset || ',
    broken: '',
    workloads: ['records'],
    faults: ['outage'],
  },
  'a proposal without a response stays in doubt': {
    file: 'broker/replication/leader/isr-changes.ts',
    original: 'else proposer.onProposalNoResponse',
    broken: 'else if (decision !== undefined) proposer.onProposalNoResponse',
    workloads: [],
    faults: [],
    test: 'test/broker/replication/isr-changes.test.ts',
  },
  'a hold on tombstones that has ended is not granted again': {
    file: 'broker/replication/repair/purge-holds.ts',
    original: 'if (isFirst && ',
    broken: 'if (',
    workloads: [],
    faults: [],
    test: 'test/broker/replication/purge-holds.test.ts',
  },
  'an elected replica waits for a source whose copy has failed': {
    file: 'broker/replication/elections/election.ts',
    original: 'this.#logOf(id) === null || this.#failures.has(id)',
    broken: 'this.#logOf(id) === null',
    workloads: [],
    faults: [],
    test: 'test/broker/replication/failing-source.slow.ts',
  },
  'the records that replace truncated ones count as dirty': {
    file: 'storage/log/removal/log-truncation.ts',
    original: 'Math.min(log.cleanedOffset, log.local.logEndOffset)',
    broken: 'log.cleanedOffset',
    workloads: [],
    faults: [],
    test: 'test/storage/cleaner/clean-log.slow.ts',
  },
  'compaction removes nothing beyond its offset map': {
    file: 'storage/cleaner/clean-log.ts',
    original: ' || offset > this.#map.latestOffset',
    broken: '',
    workloads: [],
    faults: [],
    test: 'test/storage/cleaner/full-map.test.ts',
  },
  'a follower truncates where its leader epochs diverge': {
    file: 'broker/data/fetch/fetch-service.ts',
    original: 'epoch < target.lastFetchedEpoch || endOffset < target.fetchOffset',
    broken: 'target.fetchOffset > log.logEndOffset',
    workloads: ['offsets'],
    faults: ['outage', 'partition'],
  },
  'the response to a duplicate waits for the high watermark': {
    file: 'broker/data/produce/produce.ts',
    original: 'this.awaitAppend(partition, result.lastOffset + 1,',
    broken: 'this.awaitAppend(partition, result.duplicate ? 0 : result.lastOffset + 1,',
    workloads: ['records'],
    faults: ['partition', 'resets', 'outage'],
  },
  'only a replica with all committed records is elected': {
    file: 'broker/controller/partitions/partition-change.ts',
    original: '!allowsUnclean',
    broken: 'false',
    workloads: ['records'],
    faults: ['outage', 'partition'],
  },
  'a replica with an empty disk is not elected': {
    file: 'broker/controller/brokers/directories.ts',
    original: 'isEmptied || hasFailed ?',
    broken: 'hasFailed ?',
    workloads: [],
    faults: [],
    test: 'test/broker/controller/directories.test.ts',
  },
  'a coordinator responds only when its records are committed': {
    file: 'broker/coordinator/runtime/replica-partition.ts',
    original: 'this.#partition.whenCommitted(',
    broken: 'this.#partition.whenWritten(',
    workloads: ['offsets'],
    faults: ['outage', 'partition'],
  },
  'a transaction completes only when its markers are committed': {
    file: 'broker/coordinator/transaction/marker-writer.ts',
    original: 'partition.whenCommitted(',
    broken: 'partition.whenWritten(',
    workloads: ['transactions'],
    faults: ['outage', 'partition'],
  },
  'a share acknowledgement is confirmed only when its state is committed': {
    file: 'broker/delivery/share/share-partition.ts',
    original: 'if (fault !== null) done(fault.errorCode, fault.errorMessage)',
    broken:
      'if (fault === null) { done(ErrorCode.NONE, null); done = () => {} }; if (fault) done(fault.errorCode, null)',
    workloads: ['share'],
    faults: ['outage', 'partition'],
  },
  'a replica that may have missed tombstones copies the log anew': {
    file: 'broker/replication/follower/follower.ts',
    original: 'followed.purgedOffset <= shared',
    broken: 'true',
    workloads: ['compacted'],
    faults: ['absence'],
  },
  'a replica remembers how far it has removed tombstones': {
    file: 'storage/cleaner/segment-swap.ts',
    original: 'Math.max(log.purgedOffset, purgedOffset)',
    broken: 'log.purgedOffset',
    workloads: ['compacted'],
    faults: ['absence'],
  },
  'tombstones are kept while a replica is behind': {
    file: 'storage/log/log.ts',
    original: "heldFrom(this.holds, 'purging') > 0",
    broken: 'true',
    workloads: ['compacted'],
    faults: ['absence'],
  },
  // In a cluster the other replicas would hide the loss.
  'an fsync waits for the write of deferred bytes in flight': {
    file: 'storage/durability/sync-run.ts',
    original: 'if (segment.output.writer?.isWriting) {',
    broken: 'if (false) {',
    workloads: [],
    faults: [],
    test: 'test/storage/durability/journal/journal-crash.slow.ts',
  },
  ...OVERLAP_MUTATIONS,
  ...FENCING_MUTATIONS,
  ...CLOCK_MUTATIONS,
  ...RECOVERY_MUTATIONS,
  ...SCRUB_MUTATIONS,
  ...TIERING_MUTATIONS,
  ...TRANSACTION_MUTATIONS,
  ...BACKUP_MUTATIONS,
  ...MIRROR_MUTATIONS,
  ...QUEUE_MUTATIONS,
  ...GROUP_MUTATIONS,
  ...WAKE_UP_MUTATIONS,
  ...PROBLEM_MUTATIONS,
  ...ACCESS_MUTATIONS,
  ...LATE_MESSAGE_MUTATIONS,
  'the replicas of a node that stays down are rebuilt': {
    file: 'broker/controller/balance/balancer.ts',
    original: 'const gone = isEnabled ? nodes.downFor(delayMs) : []',
    broken: 'const gone = []',
    workloads: ['records'],
    faults: ['outage'],
    isBalanced: true,
  },
  'a move drops the old replica only when the new one is in sync': {
    file: 'broker/controller/partitions/partition-change.ts',
    original: 'if (addingReplicas.length === 0 && removingReplicas.length === 0) return partition',
    broken: `if (addingReplicas.length === 0 && removingReplicas.length === 0) return partition
      partition = { ...partition, isr: [...new Set([...partition.isr, ...addingReplicas])] }`,
    workloads: ['records'],
    faults: ['outage'],
    isBalanced: true,
  },
}

export function mutate(source: string, { file, original, broken }: Mutation): string {
  const parts = source.split(original)
  if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} occurrences of: ${original}`)
  return parts.join(broken)
}
