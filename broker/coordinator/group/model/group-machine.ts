// The state machine of one shard of `__consumer_offsets` as request functions see it: its groups, offsets and
// dependencies. State changes only by replay (group-state-machine.ts implements this interface). A request reads the
// state and returns records, with callbacks for when they are in the log.

import type { Host } from '../../../../host/host.ts'
import type { ShardTimers } from '../../runtime/shard.ts'
import type { Outcome } from '../../runtime/state-machine.ts'
import type { Evictions } from './evictions.ts'
import type { Group } from './group.ts'
import type { GroupConfig } from './group-config.ts'
import type { GroupRecord } from './group-records.ts'
import type { GroupSizes } from './group-sizes.ts'
import type { OffsetStore } from './offset-store.ts'
import type { TopicLookup } from './topic-lookup.ts'

export type GroupOutcome = Outcome<GroupRecord>

export interface GroupMachine {
  readonly host: Host
  readonly config: GroupConfig
  readonly topics: TopicLookup
  readonly timers: ShardTimers<GroupRecord>
  readonly groups: Map<string, Group>
  readonly offsets: OffsetStore
  readonly sizes: GroupSizes
  /** All shards share this object. */
  readonly evictions: Evictions

  now(): number

  /** Called when a member commits offsets, which extends its session in a classic group. */
  onCommit(group: Group, memberId: string): void

  /** Cancels all timers of a deleted group of any type. */
  forgetTimers(group: Group): void
}
