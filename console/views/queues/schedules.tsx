// The schedules of a queue.

import { useState } from 'preact/hooks'
import type { ShownSchedule } from '../../../service/api/dms/queues/schedules.ts'
import { api, apiResponse } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { useAction, useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { EmptyState, ErrorNotice, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { POLL_MS, type QueueProps, queueUrl } from './queue.ts'
import { ScheduleDialog } from './schedule-dialog.tsx'

const STATUSES = {
  active: { label: 'Active', tone: 'success' },
  paused: { label: 'Paused', tone: 'neutral' },
  failing: { label: 'Failing', tone: 'warning' },
  denied: { label: 'Denied', tone: 'danger' },
} as const

export function Schedules({ queue }: QueueProps) {
  const url = queueUrl(queue, '/schedules')
  const list = useList()
  const listed = useResource((signal) => api<{ schedules: ShownSchedule[] }>('GET', url, { signal }), [url], {
    pollMs: POLL_MS,
  })
  /** null: the dialog is closed. */
  const [editing, setEditing] = useState<{ original?: string } | null>(null)
  const [deleting, setDeleting] = useState<string | null>(null)
  const edit = useAction(async (name: string) => {
    setEditing({ original: await (await apiResponse('GET', url + path`/${name}`)).text() })
  })
  const toggle = useAction(async (name: string, verb: string) => {
    await api('POST', url + path`/${name}/${verb}`)
    await listed.reload()
  })
  const canUse = canInProject('user')
  const create = canUse && (
    <Button icon="plus" onClick={() => setEditing({})}>
      Create schedule
    </Button>
  )
  const actions = ({ name, status }: ShownSchedule) => (
    <div class="row">
      <Button small onClick={() => toggle.run(name, status === 'paused' ? 'resume' : 'pause')}>
        {status === 'paused' ? 'Resume' : 'Pause'}
      </Button>
      <Button small onClick={() => edit.run(name)}>
        Edit
      </Button>
      <Button small onClick={() => setDeleting(name)}>
        Delete
      </Button>
    </div>
  )
  return (
    <Card title="Schedules" description="Each sends a message at the times of a cron expression" actions={create} flush>
      <ErrorNotice error={edit.error ?? toggle.error} />
      <Loaded resource={listed}>
        {({ schedules }) => (
          <Table<ShownSchedule>
            label="Schedules"
            {...pageLocally(schedules, list, ({ name }) => name)}
            rowKey={({ name }) => name}
            empty={<EmptyState icon="clock" title="The queue has no schedules" />}
            columns={[
              {
                title: 'Name and owner',
                cell: ({ name, owner }) => (
                  <div class="schedule-name">
                    {name}
                    <div class="muted">{owner}</div>
                  </div>
                ),
              },
              {
                title: 'Times',
                kind: 'narrow',
                cell: (one) => (
                  <div>
                    <code>{one.cron}</code>
                    <div class="muted">{one.time_zone}</div>
                  </div>
                ),
              },
              {
                title: 'Next (your time)',
                cell: (one) => (
                  <div>
                    <Time value={one.next_due} />
                    <div class="muted">
                      Last sent <Time value={one.last_sent} relative />
                    </div>
                  </div>
                ),
              },
              { title: 'Status', cell: (one) => <Status {...one} /> },
              canUse && { title: 'Actions', kind: 'actions', cell: actions },
            ]}
          />
        )}
      </Loaded>
      {editing && (
        <ScheduleDialog
          hasPriorities={queue.priorities}
          url={url}
          original={editing.original}
          takenNames={listed.data?.schedules.map(({ name }) => name) ?? []}
          onSaved={listed.reload}
          onClose={() => setEditing(null)}
        />
      )}
      {deleting && (
        <ConfirmByName
          title={`Delete the schedule ${deleting}`}
          name={deleting}
          confirmLabel="Delete schedule"
          onConfirm={() => api('DELETE', url + path`/${deleting}`).then(() => listed.reload())}
          onClose={() => setDeleting(null)}
        >
          <p>The messages that it has sent stay in the queue.</p>
        </ConfirmByName>
      )}
    </Card>
  )
}

const Status = ({ status, failure }: ShownSchedule) => (
  <div>
    <Badge tone={STATUSES[status].tone} dot>
      {STATUSES[status].label}
    </Badge>
    {failure && <div class="muted">{failure}</div>}
  </div>
)
