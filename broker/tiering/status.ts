// What tiered storage on one broker shows to metrics and tools.

import type { Reachability } from './reachability.ts'

export const WORK_KINDS = ['leading', 'uploading', 'retention', 'reading', 'maintenance'] as const
export type WorkKind = (typeof WORK_KINDS)[number]

/** A tiered partition that this broker leads, or is about to. */
export interface PartitionStatus {
  readonly topic: string
  readonly index: number
  /** Without its manifest the leader does not know what the bucket has, and takes it for empty. */
  readonly hasManifest: boolean
  readonly remoteSize: number
  /** The closed segments that are not completely in the bucket, and their bytes. */
  readonly pendingCount: number
  readonly pendingSize: number
  /** How long the oldest record that is not in the bucket has waited at this leader. */
  readonly waitedMs: number
  /** The end of an object that has kept deleted records for longer than milena.erasure.delay.ms, or null. */
  readonly unerasedEndOffset: number | null
  /** Why the last round of uploads and retention has failed; null if it has not. */
  readonly problem: string | null
}

export interface TieringStatus {
  partitions(): Iterable<PartitionStatus>
  /** Since the start. */
  readonly counts: { readonly putSize: number; readonly gotSize: number }
  readonly errorCounts: Readonly<Record<WorkKind, number>>
  readonly reachability: Pick<Reachability, 'problem' | 'respondedAtMs'>
  /** Why this node, as the catalog's leader, cannot write snapshots or delete objects; null if nothing is wrong. */
  readonly bucketProblem: string | null
  /** The age of the last complete restore point; null unless this node writes them. */
  readonly snapshotAgeMs: number | null
  /** null until the broker serves. */
  readonly backups: { readonly expectedAgeMs: number | null } | null
}
