// What a deletion would destroy or disturb, for its confirmation.

import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { type Group, type Queue, queueUrl } from './queue.ts'

/** `queue` adds its delayed messages. */
export function AtStake({ queue, groups }: { queue?: Queue; groups: readonly Group[] }) {
  return (
    <>
      {groups.length > 0 && (
        <Table
          label="At stake"
          rows={groups}
          rowKey={(group) => group.id}
          columns={[
            { title: 'Group', cell: (group) => group.name },
            { title: 'Unfinished', kind: 'number', cell: (group) => formatNumber(group.available_messages) },
            { title: 'Dead letters', kind: 'number', cell: (group) => formatNumber(group.available_deadletters) },
          ]}
        />
      )}
      {Boolean(queue?.delayed_messages) && <p>Delayed messages: {formatNumber(queue?.delayed_messages)}</p>}
    </>
  )
}

export function DeadLetterSources({ queue }: { queue: Queue }) {
  const url = queueUrl(queue, '/sources')
  const sources = useResource((signal) => api<{ queues: { name: string }[] }>('GET', url, { signal }), [url])
  return (
    <Loaded resource={sources}>
      {({ queues }) => (
        <Notice
          tone="warning"
          title={`It is the dead letter queue of ${queues.map(({ name }) => name).join(', ') || 'another queue'}`}
        >
          The dead letters that it has received are deleted with it. New ones will stay in the groups in which they
          fail.
        </Notice>
      )}
    </Loaded>
  )
}
