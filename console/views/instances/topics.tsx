// The topics of an instance.

import { useState } from 'preact/hooks'
import type { TopicList } from '../../../service/api/dms/instances/kafka/topics.ts'
import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { api } from '../../core/api.ts'
import { formatDuration } from '../../core/format.ts'
import type { Query } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SearchBox, TextField } from '../../ui/fields.tsx'
import { Columns, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type InstanceProps, instanceHref, instanceUrl } from './instance.ts'

const POLL_MS = 10_000
const HOUR_MS = 3_600_000

type Topic = TopicList['topics'][number]

export const loadTopics = (instance: Instance, query: Query, signal: AbortSignal): Promise<TopicList> =>
  api<TopicList>('GET', instanceUrl(instance, '/topics'), { query, signal })

export function Topics({ instance }: InstanceProps) {
  const list = useList({ sort: 'name' })
  const inputs = [instance.instance_id, instance.status]
  const topics = useResource((signal) => loadTopics(instance, {}, signal), inputs, { pollMs: POLL_MS })
  const [isCreating, setCreating] = useState(false)
  const [doomed, setDoomed] = useState<string | null>(null)
  const canChange = canInProject('full')

  const remove = async (name: string) => {
    type Results = { topics: { success: boolean; error_msg?: string }[] }
    const body = { topics: [name] }
    const [result] = (await api<Results>('POST', instanceUrl(instance, '/topics/delete'), { body })).topics
    topics.reload()
    if (!result?.success) throw new Error(result?.error_msg ?? `The topic ${name} was not deleted.`)
    toast(`Deleted the topic ${name}`)
  }
  const create = canChange && (
    <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
      Create topic
    </Button>
  )
  return (
    <>
      <Toolbar end={create}>
        <SearchBox label="Search topics" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={topics}>
        {(loaded) => (
          <Table<Topic>
            label="Topics"
            {...pageLocally(loaded.topics, list, ({ name }) => name, { name: ({ name }) => name })}
            rowKey={({ name }) => name}
            empty={<EmptyState icon="topic" title="No topics yet" />}
            columns={[
              {
                title: 'Name',
                sort: 'name',
                kind: 'fill',
                cell: ({ name }) =>
                  canInProject('user') ? (
                    <a href={instanceHref(instance, 'messages', { topic: name })}>{name}</a>
                  ) : (
                    name
                  ),
              },
              { title: 'Partitions', kind: 'number', cell: (topic) => topic.partition },
              { title: 'Replicas', kind: 'number', cell: (topic) => topic.effective_replication },
              {
                title: 'Retention',
                kind: 'number',
                cell: ({ retention_time: hours }) => (hours < 0 ? 'No limit' : formatDuration(hours * HOUR_MS)),
              },
              {
                title: 'Flushes acks=0 and 1',
                kind: 'narrow',
                cell: (topic) => (topic.sync_message_flush ? 'Yes' : 'No'),
              },
              canChange && {
                title: 'Actions',
                kind: 'actions',
                cell: ({ name }) => (
                  <Button kind="ghost" small icon="trash" label={`Delete ${name}`} onClick={() => setDoomed(name)} />
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {isCreating && <CreateTopic instance={instance} onCreated={topics.reload} onClose={() => setCreating(false)} />}
      {doomed !== null && (
        <ConfirmByName
          title="Delete the topic"
          name={doomed}
          confirmLabel="Delete"
          onConfirm={() => remove(doomed)}
          onClose={() => setDoomed(null)}
        >
          <p>Its records and access policies are lost.</p>
        </ConfirmByName>
      )}
    </>
  )
}

function CreateTopic({ instance, onCreated, onClose }: InstanceProps & { onCreated(): void; onClose(): void }) {
  const [name, setName] = useState('')
  const [partitions, setPartitions] = useState('3')
  const [hours, setHours] = useState('72')
  const [flushes, setFlushes] = useState(true)
  const create = async () => {
    const body = { id: name, partition: Number(partitions), retention_time: Number(hours), sync_message_flush: flushes }
    await api('POST', instanceUrl(instance, '/topics'), { body })
    toast(`Created the topic ${name}`)
    onCreated()
  }
  const count = { type: 'number', required: true, min: 1 } as const
  return (
    <FormDialog title="Create a topic" submitLabel="Create" onSubmit={create} onClose={onClose}>
      <TextField
        label="Name"
        required
        mono
        pattern="[A-Za-z][A-Za-z0-9._\-]{2,199}"
        hint="3 to 200 letters, digits and . _ -, beginning with a letter"
        value={name}
        onChange={setName}
      />
      <Columns>
        <TextField label="Partitions" {...count} max={200} value={partitions} onChange={setPartitions} />
        <TextField label="Retention in hours" {...count} max={720} value={hours} onChange={setHours} />
      </Columns>
      <Checkbox
        label="Flush acks=0 and 1"
        hint="Starts an fsync for these records at once. With acks=all a producer waits for the fsync either way."
        value={flushes}
        onChange={setFlushes}
      />
    </FormDialog>
  )
}
