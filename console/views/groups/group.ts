// Groups as the REST API has them.

import type { GroupDetails, ListedGroup } from '../../../service/api/milena/groups/schemas.ts'
import { path } from '../../core/http.ts'
import { href } from '../../core/location.ts'

export type Group = Omit<ListedGroup, 'member_count' | 'topics'>

export type Member = GroupDetails['members'][number]

export type Position = GroupDetails['partitions'][number]

export const groupUrl = (id: string): string => path`/milena/v1/groups/${id}`

export const groupHref = (id: string, tab = ''): string => href(path`/groups/${id}` + (tab && `/${tab}`))
