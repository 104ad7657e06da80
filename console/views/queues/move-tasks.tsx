// The tasks that move a queue's messages to another queue, or back to where they became dead letters.

import { useState } from 'preact/hooks'
import type { ShownTask } from '../../../service/api/dms/queues/maintenance.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { path } from '../../core/http.ts'
import { useAction, useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { SelectField, TextField } from '../../ui/fields.tsx'
import { Card } from '../../ui/layout.tsx'
import { EmptyState, ErrorNotice, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { listQueues, POLL_MS, type QueueProps, queueUrl } from './queue.ts'

const STATUSES = {
  running: { label: 'Running', tone: 'info' },
  completed: { label: 'Completed', tone: 'success' },
  cancelled: { label: 'Cancelled', tone: 'neutral' },
  failed: { label: 'Failed', tone: 'danger' },
} as const

export function MoveTasks({ queue, groups }: QueueProps) {
  const url = queueUrl(queue, '/move-tasks')
  const [isStarting, setStarting] = useState(false)
  const listed = useResource((signal) => api<{ tasks: ShownTask[] }>('GET', url, { signal }), [url], {
    pollMs: POLL_MS,
  })
  const cancel = useAction(async ({ id }: ShownTask) => {
    await api('POST', url + path`/${id}/cancel`)
    listed.reload()
  })
  const canUse = canInProject('user')
  const start = canUse && groups.length > 0 && <Button onClick={() => setStarting(true)}>Move messages</Button>
  const detail = (task: ShownTask) =>
    task.status === 'running' && canUse ? (
      <Button small busy={cancel.isBusy} onClick={() => cancel.run(task)}>
        Stop
      </Button>
    ) : (
      task.failure
    )
  return (
    <Card title="Move tasks" description="To another queue, or back to where they failed" actions={start} flush>
      <ErrorNotice error={cancel.error} />
      <Loaded resource={listed}>
        {({ tasks }) => (
          <Table<ShownTask>
            label="Move tasks"
            rows={tasks}
            rowKey={(task) => task.id}
            empty={<EmptyState icon="message" title="No messages have been moved" />}
            columns={[
              { title: 'Started', kind: 'narrow', cell: (task) => <Time value={task.started} /> },
              {
                title: 'Status',
                kind: 'narrow',
                cell: ({ status }) => (
                  <Badge tone={STATUSES[status].tone} dot>
                    {STATUSES[status].label}
                  </Badge>
                ),
              },
              { title: 'Moved', kind: 'number', cell: (task) => formatNumber(task.moved_messages) },
              { title: 'Total', kind: 'number', cell: (task) => formatNumber(task.total_messages) },
              { title: 'Detail', kind: 'fill', cell: detail },
            ]}
          />
        )}
      </Loaded>
      {isStarting && <MoveDialog {...{ queue, groups }} reload={listed.reload} onClose={() => setStarting(false)} />}
    </Card>
  )
}

export function MoveDialog({ queue, groups, reload, onClose }: QueueProps & { onClose(): void }) {
  const [groupId, setGroupId] = useState(groups[0]!.id)
  const [targetId, setTargetId] = useState('')
  const [rate, setRate] = useState('')
  const queues = useResource((signal) => listQueues({}, signal), [])
  const option = ({ id, name }: { id: string; name: string }) => ({ value: id, label: name })
  const others = (queues.data ?? []).filter(({ id }) => id !== queue.id)
  const targets = [{ value: '', label: 'The queue in which each one failed' }, ...others.map(option)]
  const start = async () => {
    const body = { group_id: groupId, target_queue_id: targetId || undefined, rate: Number(rate) || undefined }
    await api('POST', queueUrl(queue, '/move-tasks'), { body })
    reload()
  }
  return (
    <FormDialog title={`Move the messages of ${queue.name}`} submitLabel="Move" onSubmit={start} onClose={onClose}>
      <SelectField
        label="Group"
        hint="Its backlog is moved."
        options={groups.map(option)}
        value={groupId}
        onChange={setGroupId}
      />
      <SelectField label="Target" options={targets} value={targetId} onChange={setTargetId} />
      <TextField
        label="Messages per second"
        type="number"
        min={1}
        placeholder="No limit"
        value={rate}
        onChange={setRate}
      />
      <ErrorNotice error={queues.error} />
    </FormDialog>
  )
}
