// Move tasks as the catalog holds them.

import { catalogKind } from '../../../broker/coordinator/catalog/entries.ts'

export const MOVE_STATUSES = ['running', 'completed', 'cancelled', 'failed'] as const

export interface MoveTask {
  readonly id: string
  readonly sourceId: string
  readonly groupId: string
  /** null: each message goes back to the group whose dead letter it is. */
  readonly targetId: string | null
  /** The target as the starter knew it, for the time after its deletion. Release 0.4 does not store it. */
  readonly target?: { readonly projectId: string; readonly name: string }
  /** In messages per second. null: as fast as possible. */
  readonly rate: number | null
  /** The task has this user's rights, as they are at each step. */
  readonly starter: { readonly userId: string; readonly projectId: string; readonly host: string }
  /** By partition. Later messages stay, or one that fails again would go round for ever. */
  readonly endOffsets: readonly number[]
  readonly startedAtMs: number
  readonly status: (typeof MOVE_STATUSES)[number]
  /** Stored about once a second, so a crash can leave it too low. */
  readonly movedCount: number
  readonly totalCount: number
  readonly failure: string | null
}

/** By the id of the source queue. The newest task is the first, and only it can be running. */
export const MOVE_TASKS = catalogKind<{ readonly tasks: readonly MoveTask[] }>('queue-move-tasks')
