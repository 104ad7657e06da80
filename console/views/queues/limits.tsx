// Shows and changes a group's limits of rate and concurrency.

import { useState } from 'preact/hooks'
import {
  describeLimits,
  isRate,
  LIMIT_NAMES,
  LIMITS,
  type LimitName,
  MAX_LIMIT,
  rateMistake,
} from '../../../protocol/group-limits.ts'
import { api } from '../../core/api.ts'
import { formatCount } from '../../core/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Group, groupUrl, type QueueProps } from './queue.ts'

export function GroupLimits({ group: { limits, limited, limited_keys: keyCount } }: { group: Group }) {
  if (limits === undefined) return null
  return (
    <>
      <span>Limits: {describeLimits(limits)}</span>
      {limited && <Badge tone="warning">At its limit</Badge>}
      {Boolean(keyCount) && <Badge tone="warning">{formatCount(keyCount!, 'key')} at the limit</Badge>}
    </>
  )
}

function faultOf(name: LimitName, text: string): string | null {
  if (text === '') return null
  if (isRate(name)) return rateMistake(text)?.replace(/^./, (first) => first.toUpperCase()) ?? null
  return /^[1-9]\d*$/.test(text) && Number(text) <= MAX_LIMIT ? null : `A whole number from 1 to ${MAX_LIMIT}`
}

export function LimitsDialog(props: Omit<QueueProps, 'groups'> & { group: Group; onClose: () => void }) {
  const { queue, group, reload, onClose } = props
  const [typed, setTyped] = useState<Partial<Record<LimitName, string>>>({})
  const textOf = (name: LimitName) => typed[name] ?? String(group.limits?.[name] ?? '')
  const fault = (name: LimitName) => faultOf(name, textOf(name).trim())
  const save = async () => {
    const given = LIMIT_NAMES.filter((name) => textOf(name).trim() !== '')
    const body = Object.fromEntries(given.map((name) => [name, isRate(name) ? textOf(name) : Number(textOf(name))]))
    await api('PUT', groupUrl(queue, group, '/limits'), { body })
    toast(`Saved the limits of the group ${group.name}`)
    reload()
  }
  const field = (name: LimitName) => (
    <TextField
      label={LIMITS[name].label}
      mono
      hint={LIMITS[name].doc}
      error={fault(name)}
      value={textOf(name)}
      onChange={(text) => setTyped({ ...typed, [name]: text })}
    />
  )
  return (
    <FormDialog
      title={`Limits of the group ${group.name}`}
      description="They hold for all workers together, and retries count. An empty field is no limit."
      submitLabel="Save"
      canSubmit={LIMIT_NAMES.every((name) => fault(name) === null)}
      onSubmit={save}
      onClose={onClose}
    >
      <Columns>
        {field('rate')}
        {field('concurrency')}
      </Columns>
      <Columns>
        {field('key_rate')}
        {field('key_concurrency')}
      </Columns>
    </FormDialog>
  )
}
