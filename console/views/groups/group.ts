// Groups as the REST API has them.

import { path } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import type { OwningQueue } from '../topics/topic.ts'

export interface Group {
  readonly id: string
  readonly type: 'classic' | 'consumer' | 'share' | 'streams'
  readonly state: string
  readonly queue: OwningQueue | null
  readonly lag: string | null
  readonly lag_complete: boolean
}

export interface ListedGroup extends Group {
  readonly member_count: number | null
  readonly topics: readonly string[]
}

export interface Member {
  readonly id: string
  readonly instance_id: string | null
  readonly client_id: string
  readonly host: string
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: string | null
  readonly end_offset: string | null
  readonly lag: string | null
  readonly lag_seconds: number | null
  readonly client_ids: readonly string[]
}

export interface GroupDetails extends Group {
  readonly lag_seconds: number | null
  readonly assignor: string | null
  readonly members: readonly Member[]
  readonly partitions: readonly Position[]
}

export const groupUrl = (id: string): string => path`/milena/v1/groups/${id}`

export const groupHref = (id: string, tab = ''): string => href(path`/groups/${id}` + (tab && `/${tab}`))
