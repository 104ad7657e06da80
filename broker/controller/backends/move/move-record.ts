// What the nodes of a move have reported in etcd, and the rule that chooses the log to import.
//
// The rule is that of a Raft election: a log wins if no log in a majority of its own voters is newer. It then has every
// committed record. The logs of that majority are marked, so the old quorum can never commit another one.

import type { LogPosition } from '../../../metadata/controller-channel.ts'
import type { Voter } from '../../log/stored-log.ts'

/** A voter's whole log, as a snapshot in etcd. */
export interface OfferedLog extends LogPosition {
  readonly voters: readonly Voter[]
  /** The nodes that have to report: the voters, and the brokers that run or hold replicas. */
  readonly nodeIds: readonly number[]
  readonly partsId: string
  readonly crc: number
}

/** Says that a node is stopped, and marked for the move. */
export interface NodeReport {
  readonly nodeId: number
  readonly directoryId: string | null
  /** null: the node is no voter. */
  readonly log: OfferedLog | null
}

export interface MoveRecord {
  readonly version: number
  /** Random. It ties the move markers to this etcd and this cluster name. */
  readonly id: string
  readonly clusterId: string
  readonly reports: readonly NodeReport[]
}

/** Either the log to import, or the nodes that have yet to report. Those are unknown until a voter has reported. */
export function chooseLog(
  { reports }: MoveRecord,
  lostIds: readonly number[],
): { readonly log: OfferedLog | null; readonly missingIds: readonly number[] } {
  const logs = reports.flatMap(({ log }) => log ?? [])
  const [newest] = logs.sort((left, right) => right.epoch - left.epoch || right.endOffset - left.endOffset)
  if (newest === undefined) return { log: null, missingIds: [] }
  const silent = newest.voters.filter((voter) => !reports.some((one) => one.log !== null && isVoter(voter, one)))
  const neededIds = silent.length * 2 < newest.voters.length ? [] : silent.map(({ nodeId }) => nodeId)
  const isAwaited = (id: number) => !lostIds.includes(id) && !reports.some(({ nodeId }) => nodeId === id)
  const missingIds = newest.nodeIds.filter((id) => isAwaited(id) || neededIds.includes(id))
  return { log: missingIds.length === 0 ? newest : null, missingIds }
}

/** A voter of a dynamic quorum whose disk was replaced is another replica, which has promised nothing (KIP-853). */
export function isVoter(voter: Voter, { nodeId, directoryId }: Omit<NodeReport, 'log'>): boolean {
  return voter.nodeId === nodeId && (voter.directoryId === null || voter.directoryId === directoryId)
}

export function missingText(missingIds: readonly number[]): string {
  if (missingIds.length === 0) return 'the controllers and any other brokers'
  return `${missingIds.length === 1 ? 'node' : 'nodes'} ${missingIds.toSorted((a, b) => a - b).join(', ')}`
}
