// Topics as the REST API has them.

import type { TopicDetails } from '../../../service/api/milena/topics/schemas.ts'
import { path } from '../../core/http.ts'
import { href } from '../../core/location.ts'

export type Topic = Omit<TopicDetails, 'delay_enabled' | 'partitions'>

export type Partition = TopicDetails['partitions'][number]

export const topicUrl = (name: string): string => path`/milena/v1/topics/${name}`

export const topicHref = (name: string, tab = ''): string => href(path`/topics/${name}` + (tab && `/${tab}`))

/** Milena maintains these topics, so they cannot be deleted, written or given partitions here. */
export const isManaged = ({ kind, queue }: Topic): boolean => kind === 'internal' || queue !== null
