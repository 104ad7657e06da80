// Selects the broken rules that a change can affect. A rule that was caught once is caught again, until the code that
// it breaks, its table of mutations, or the checker that catches it changes.

import { execFileSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { MUTATIONS, type Mutation } from './mutations.ts'

const ROOT = join(import.meta.dirname, '..', '..', '..')

const REPLICA_CHECKERS = ['cluster/replica-audit.ts', 'cluster/stored-logs.ts', 'cluster/compacted-log.ts']
const PROGRESS_CHECKERS = ['cluster/liveness.ts', 'cluster/dead-node.ts', 'cluster/balancing.ts']
const PROBLEM_CHECKERS = ['cluster/problem-audit.ts', 'cluster/symptoms.ts', 'cluster/single-faults.ts']
const CLUSTER_CHECKERS = [...REPLICA_CHECKERS, ...PROGRESS_CHECKERS, ...PROBLEM_CHECKERS, 'init/access-audit.ts']

/** By campaign, workload or feature: the files and folders in test/sim that hold its checks. */
export const CHECKERS: Readonly<Record<string, readonly string[]>> = {
  cluster: CLUSTER_CHECKERS,
  recovery: ['recovery/'],
  combined: [...CLUSTER_CHECKERS, 'combined/checks.ts'],
  records: ['cluster/records.ts', 'producer.ts', 'consumer.ts'],
  trimmed: ['cluster/records.ts', 'cluster/record-deleter.ts', 'producer.ts', 'consumer.ts'],
  retries: ['cluster/retries.ts'],
  offsets: ['cluster/offsets.ts'],
  groups: ['cluster/groups/'],
  transactions: ['cluster/transactions.ts', 'chain-workload.ts', 'chain.ts', 'committed-consumer.ts'],
  share: ['cluster/share.ts', '../broker/delivery/share/share-workload.ts'],
  queue: ['cluster/queue.ts', 'queues/workload.ts', 'queues/history.ts', 'queues/priorities.ts', 'queues/limits.ts'],
  expiry: ['cluster/expiry.ts'],
  results: ['cluster/results.ts', 'queues/results.ts'],
  delayed: ['cluster/delay.ts'],
  compacted: ['cluster/compacted.ts'],
  tiering: ['tiered/', 'combined/tiering.ts'],
  disaster: ['backup/', 'tiered/'],
  mirror: ['mirror/', 'combined/mirror.ts'],
}

/** The paths that differ between the revision and the working tree, new files included. */
export function changedFiles(revision: string): string[] {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).split('\0')
  return [
    ...git('diff', '--name-only', '--no-renames', '-z', '--end-of-options', revision, '--'),
    ...git('ls-files', '--others', '--exclude-standard', '-z'),
  ].filter((path) => path !== '')
}

export function rulesAffectedBy(files: readonly string[]): string[] {
  const tables = globSync('test/sim/**/*mutations.ts', { cwd: ROOT }).filter((path) => files.includes(path))
  const changedTables = tables.map((path) => readFileSync(join(ROOT, path), 'utf8'))
  const hasChanged = (path: string) => files.some((file) => file.startsWith(path))
  return Object.keys(MUTATIONS).filter((rule) => {
    const mutation = MUTATIONS[rule]!
    return [mutation.file, ...checkersOf(mutation)].some(hasChanged) || changedTables.some((one) => one.includes(rule))
  })
}

function checkersOf({ test, campaign, workloads }: Mutation): string[] {
  if (test !== undefined) return [test]
  const paths = [campaign ?? 'cluster', ...workloads].flatMap((name) => CHECKERS[name] ?? [])
  return paths.map((path) => posix.join('test/sim', path))
}
