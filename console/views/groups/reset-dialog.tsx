// Resets a group's offsets in two steps. The second applies exactly the offsets that the preview showed.

import { useState } from 'preact/hooks'
import type { GroupDetails, ResetResponse } from '../../../service/api/milena/groups/schemas.ts'
import { api } from '../../core/api.ts'
import { formatCount, formatNumber, NONE } from '../../core/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { SelectField, TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { groupUrl } from './group.ts'

type Move = ResetResponse['partitions'][number]

export const TARGETS = [
  { value: 'earliest', label: 'The earliest message' },
  { value: 'latest', label: 'The end' },
  { value: 'time', label: 'A time' },
  { value: 'offset', label: 'An offset' },
]
const MAX_SHOWN_MOVES = 200

export function ResetDialog({ group, onReset, onClose }: { group: GroupDetails; onReset(): void; onClose(): void }) {
  const url = `${groupUrl(group.id)}/reset`
  const topics = [...new Set(group.partitions.map(({ topic }) => topic))]
  const [form, setForm] = useState({
    to: 'earliest',
    time: '',
    offset: '',
    topic: topics.length === 1 ? topics[0]! : '',
    partitions: '',
  })
  const [preview, setPreview] = useState<{ form: typeof form; moves: readonly Move[] } | null>(null)
  const [confirmation, setConfirmation] = useState('')
  const moves = preview?.form === form ? preview.moves : null
  const hasMembers = group.members.length > 0
  const field = (name: keyof typeof form) => ({
    value: form[name],
    onChange: (value: string) => setForm({ ...form, [name]: value }),
  })

  const plan = async () => {
    const topic = form.topic.trim()
    const indexes = form.partitions.match(/\d+/g)?.map(Number) ?? [undefined]
    const body = {
      to: form.to,
      timestamp: form.to === 'time' ? new Date(form.time).getTime() : undefined,
      offset: form.to === 'offset' ? form.offset : undefined,
      partitions: topic === '' ? undefined : indexes.map((partition) => ({ topic, partition })),
      dry_run: true,
    }
    setPreview({ form, moves: (await api<{ partitions: Move[] }>('POST', url, { body })).partitions })
    setConfirmation('')
    return 'keep-open'
  }
  const apply = async (planned: readonly Move[]) => {
    const partitions = planned.map(({ topic, partition, new_offset: offset }) => ({ topic, partition, offset }))
    await api('POST', url, { body: { to: 'offset', partitions } })
    toast(`Reset ${formatCount(partitions.length, 'partition')}`)
    onReset()
  }
  return (
    <FormDialog
      title={`Reset the offsets of ${group.id}`}
      size="wide"
      submitLabel={moves === null ? 'Preview' : 'Reset'}
      danger={moves !== null}
      canSubmit={moves === null || (!hasMembers && confirmation.trim() === group.id.trim())}
      onSubmit={() => (moves === null ? plan() : apply(moves))}
      onClose={onClose}
    >
      {hasMembers && <Notice tone="warning">The group has active members. Stop them before you reset it.</Notice>}
      <Columns>
        <SelectField label="Move to" options={TARGETS} {...field('to')} />
        {form.to === 'time' && <TextField label="Time" type="datetime-local" step={1} required {...field('time')} />}
        {form.to === 'offset' && <TextField label="Offset" mono pattern="\d{1,18}" required {...field('offset')} />}
      </Columns>
      <Columns>
        <TextField
          label="Topic"
          mono
          placeholder={topics.length === 0 ? '' : 'All that the group reads'}
          suggestions={topics}
          required={topics.length === 0 || form.partitions !== ''}
          {...field('topic')}
        />
        <TextField
          label="Partitions"
          mono
          placeholder="All, or such as 0, 2"
          pattern="[\d ,]*\d[ ,]*"
          {...field('partitions')}
        />
      </Columns>
      {moves && <Preview moves={moves} />}
      {moves && !hasMembers && (
        <TextField label={`Type ${group.id} to confirm`} mono value={confirmation} onChange={setConfirmation} />
      )}
    </FormDialog>
  )
}

function effectOf({ old_offset: from, new_offset: to }: Move): string {
  if (from === null) return 'starts here'
  const distance = BigInt(to) - BigInt(from)
  if (distance === 0n) return 'no change'
  return distance > 0n ? `skips ${formatNumber(distance)}` : `reads ${formatNumber(-distance)} again`
}

const Preview = ({ moves }: { moves: readonly Move[] }) => (
  <Table
    label="Preview"
    rows={moves.slice(0, MAX_SHOWN_MOVES)}
    rowKey={({ topic, partition }) => `${topic}-${partition}`}
    footer={moves.length > MAX_SHOWN_MOVES && `And ${formatCount(moves.length - MAX_SHOWN_MOVES, 'more partition')}`}
    columns={[
      { title: 'Topic', cell: ({ topic }) => topic },
      { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
      { title: 'Before', kind: 'number', cell: (move) => move.old_offset ?? NONE },
      { title: 'After', kind: 'number', cell: (move) => <span class="strong">{move.new_offset}</span> },
      {
        title: 'New lag',
        kind: 'number',
        cell: (move) => formatNumber(BigInt(move.end_offset) - BigInt(move.new_offset)),
      },
      { title: 'Effect', cell: effectOf },
    ]}
  />
)
