// The marks that say what a topic is for, and what is wrong with it.

import type { OwningQueue } from '../../../service/api/milena/topics/schemas.ts'
import { path, queryString } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { session } from '../../core/session.ts'
import { Badge } from '../../ui/display.tsx'
import type { Topic } from './topic.ts'

const KINDS = {
  internal: 'Internal',
  queue: 'Queue',
  'dead-letters': 'Dead letters',
  results: 'Results',
  inlet: 'Delayed',
  view: 'View',
}

export function TopicBadges({ topic }: { topic: Topic }) {
  const { kind, offline_partitions: offline, under_replicated_partitions: behind } = topic
  return (
    <>
      {kind !== 'topic' && <Badge tone={kind === 'internal' ? 'neutral' : 'info'}>{KINDS[kind]}</Badge>}
      {topic.is_protected && <Badge>Schema registry</Badge>}
      {topic.is_validated && <Badge tone="info">Validated</Badge>}
      {topic.tier && <Badge tone="info">Tiered</Badge>}
      {offline > 0 && (
        <Badge tone="danger" dot>
          {offline} offline
        </Badge>
      )}
      {behind > 0 && (
        <Badge tone="warning" dot>
          {behind} under-replicated
        </Badge>
      )}
      {topic.tier?.error && (
        <Badge tone="warning" dot>
          Uploads fail
        </Badge>
      )}
    </>
  )
}

/** The link to a queue of another project loads the page again, in that project. */
export function queueHref({ id, project_name: project }: OwningQueue): string {
  return (project === session.value?.project?.name ? '' : queryString({ project })) + href(path`/queues/${id}`)
}

export const QueueLink = ({ queue }: { queue: OwningQueue }) => <a href={queueHref(queue)}>{queue.name}</a>
