// Moves a group to another position, after showing what that would change.

import { useState } from 'preact/hooks'
import type { PlannedMove } from '../../../service/api/dms/queues/groups.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { SelectField, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { partitionOptions } from '../messages/search-form.tsx'
import { type Group, groupUrl, partitionCountOf, type Queue } from './queue.ts'

const TARGETS = [
  { value: 'begin', label: 'The beginning' },
  { value: 'end', label: 'The end' },
  { value: 'time', label: 'A time' },
  { value: 'offset', label: 'An offset' },
]

export function ResetDialog(props: { queue: Queue; group: Group; onDone(): void; onClose(): void }) {
  const { queue, group, onDone, onClose } = props
  const [target, setTarget] = useState('begin')
  const [time, setTime] = useState('')
  const [offset, setOffset] = useState('')
  const [partition, setPartition] = useState('')
  const [confirmation, setConfirmation] = useState({ typed: '', of: '' })
  const url = groupUrl(queue, group, '/reset-message-offset')
  const position = positionOf(target, time, offset)
  const body = position && { ...position, ...(partition !== '' && { partition: Number(partition) }) }
  // A confirmation holds only for the position for which it was typed.
  const bodyText = JSON.stringify(body)
  const typed = confirmation.of === bodyText ? confirmation.typed : ''
  const preview = useResource(
    async (signal) =>
      body && (await api<{ partitions: PlannedMove[] }>('POST', `${url}/preview`, { body, signal })).partitions,
    [bodyText],
  )
  const reset = async () => {
    // The previewed offsets are sent, so that messages which have arrived since are not skipped.
    const partitions = preview.data!.map((move) => ({
      partition: move.partition,
      message_offset: move.new_message_offset,
    }))
    await api('POST', url, { body: { partitions } })
    toast(`Moved the group ${group.name}`)
    onDone()
  }
  const change = (from: number, to: number) => `${formatNumber(from)} → ${formatNumber(to)}`
  return (
    <FormDialog
      title={`Reset the group ${group.name}`}
      description="Messages before the position count as consumed, and all after it come again. Locks end."
      size="wide"
      danger
      submitLabel="Reset"
      canSubmit={Boolean(preview.data) && !preview.isLoading && typed.trim() === group.name}
      onSubmit={reset}
      onClose={onClose}
    >
      <Columns>
        <SelectField label="Move to" options={TARGETS} value={target} onChange={setTarget} />
        {target === 'time' && <TextField label="Time" type="datetime-local" step={1} value={time} onChange={setTime} />}
        {target === 'offset' && <TextField label="Offset" type="number" min={0} value={offset} onChange={setOffset} />}
        <SelectField
          label="Partition"
          options={partitionOptions(partitionCountOf(queue), 'All partitions')}
          value={partition}
          onChange={setPartition}
        />
      </Columns>
      <Loaded resource={preview}>
        {(moves) =>
          moves && (
            <Table
              label="Preview"
              rows={moves}
              rowKey={(move) => move.partition}
              columns={[
                { title: 'Partition', cell: (move) => move.partition },
                {
                  title: 'Offset',
                  kind: 'number',
                  cell: (move) => change(move.message_offset, move.new_message_offset),
                },
                {
                  title: 'Backlog',
                  kind: 'number',
                  cell: (move) => change(move.available_messages, move.new_available_messages),
                },
              ]}
            />
          )
        }
      </Loaded>
      <TextField
        label={`Type ${group.name} to confirm`}
        mono
        value={typed}
        onChange={(text) => setConfirmation({ typed: text, of: bodyText })}
      />
    </FormDialog>
  )
}

/** null while the time or the offset is incomplete. */
function positionOf(target: string, time: string, offset: string): object | null {
  if (target === 'offset') return /^\d{1,15}$/.test(offset) ? { message_offset: Number(offset) } : null
  if (target !== 'time') return { position: target }
  const timestamp = new Date(time).getTime()
  return Number.isNaN(timestamp) ? null : { timestamp: Math.max(0, timestamp) }
}
