// What the overview's routes return, and where their subjects lead.

import { path, queryString } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { currentSession } from '../../core/session.ts'

export const POLL_MS = 3000

export interface Subject {
  readonly type: 'broker' | 'topic' | 'group' | 'queue'
  readonly id: string
  readonly name: string
  readonly project?: string
  readonly group?: string
}

export interface Finding {
  readonly subject: Subject
  readonly value: number
  readonly path?: string
  readonly faults?: readonly string[]
  readonly stalled_ms?: number
}

export interface Problem {
  readonly kind: string
  readonly count: number
  readonly findings: readonly Finding[]
}

export interface Point {
  readonly time: number
  readonly messages_in: number | null
  readonly bytes_in: number | null
  readonly bytes_out: number | null
  readonly lag: number
  readonly lag_complete: boolean
}

export interface ClusterOverview {
  readonly cluster_id: string
  readonly bootstrap_servers: readonly string[]
  readonly counts: Readonly<Record<'brokers' | 'brokers_up' | 'topics' | 'partitions' | 'groups' | 'queues', number>>
  readonly problems: readonly Problem[]
  readonly history: readonly Point[]
  readonly busiest: readonly { subject: Subject; messages_in: number; bytes_in: number }[]
  readonly lagging: readonly { subject: Subject; lag: number; lag_complete: boolean; stalled: boolean }[]
}

export interface ProjectOverview {
  readonly problems: readonly Problem[]
  readonly queues: readonly {
    subject: Subject
    groups: number
    messages_in: number
    lag: number
    dead_letters: number
    rate_complete: boolean
    lag_complete: boolean
  }[]
}

export const isInOtherProject = ({ project }: Subject): boolean =>
  project !== undefined && project !== currentSession().project?.name

/** `queueTab` is the end of a queue's path. */
export function linkTo(subject: Subject, queueTab = ''): string {
  const { type, id, project, group } = subject
  if (type !== 'queue') return href(path`/${type}s/${id}`)
  return (isInOtherProject(subject) ? queryString({ project }) : '') + href(path`/queues/${id}` + queueTab, { group })
}
