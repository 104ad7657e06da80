// Topics as the REST API has them.

import { path } from '../../core/http.ts'
import { href } from '../../core/location.ts'

export interface OwningQueue {
  readonly id: string
  readonly name: string
  readonly project_name: string | null
}

export interface Topic {
  readonly name: string
  readonly id: string
  readonly kind: 'topic' | 'internal' | 'queue' | 'dead-letters' | 'inlet' | 'view'
  readonly queue: OwningQueue | null
  readonly related_topic: string | null
  readonly partition_count: number
  readonly replication_factor: number
  readonly offline_partitions: number
  readonly under_replicated_partitions: number
  readonly size: number | null
  readonly messages: string | null
}

export interface ListedTopic extends Topic {
  readonly group_count: number | null
  readonly lag: string | null
  readonly lag_complete: boolean
}

export interface Partition {
  readonly partition: number
  readonly leader: number | null
  readonly replicas: readonly number[]
  readonly in_sync_replicas: readonly number[]
  readonly start_offset: string | null
  readonly end_offset: string | null
  readonly size: number | null
}

export interface TopicDetails extends Topic {
  readonly delay_enabled: boolean
  readonly partitions: readonly Partition[]
}

export const topicUrl = (name: string): string => path`/milena/v1/topics/${name}`

export const topicHref = (name: string, tab = ''): string => href(path`/topics/${name}` + (tab && `/${tab}`))

/** Milena maintains these topics, so they cannot be deleted, written or given partitions here. */
export const isManaged = ({ kind, queue }: Topic): boolean => kind === 'internal' || queue !== null
