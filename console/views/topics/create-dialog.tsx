// The form that creates a topic.

import { useState } from 'preact/hooks'
import type { OwnConfigs } from '../../../protocol/records/schema-rule.ts'
import { api } from '../../core/api.ts'
import { navigate } from '../../core/location.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, type Pair, PairsField, SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Disclosure } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { topicHref } from './topic.ts'
import { MissingSubjects, ValidationFields } from './validation.tsx'

const DAY_MS = 86_400_000
const RETENTIONS = [
  { value: '', label: "The cluster's default" },
  { value: '3600000', label: '1 hour' },
  { value: String(DAY_MS), label: '1 day' },
  { value: String(7 * DAY_MS), label: '7 days' },
  { value: String(30 * DAY_MS), label: '30 days' },
  { value: '-1', label: 'Forever' },
]
const CLEANUP_POLICIES = [
  { value: '', label: "The cluster's default" },
  { value: 'delete', label: 'Delete old messages' },
  { value: 'compact', label: 'Keep the last of each key' },
  { value: 'compact,delete', label: 'Both' },
]

export function CreateTopicDialog({ onClose }: { onClose(): void }) {
  const [name, setName] = useState('')
  const [partitions, setPartitions] = useState('')
  const [replicas, setReplicas] = useState('')
  const [retention, setRetention] = useState('')
  const [cleanup, setCleanup] = useState('')
  const [hasDelay, setHasDelay] = useState(false)
  const [others, setOthers] = useState<readonly Pair[]>([])
  const [checks, setChecks] = useState<OwnConfigs>(new Map())
  const topic = name.trim()
  const isIllegal = /[^\w.-]/.test(topic)

  const typed = others.map((pair) => ({ ...pair, name: pair.name.trim() })).filter((pair) => pair.name || pair.value)
  const more = [...[...checks].flatMap(([name, value]) => (value === null ? [] : { name, value })), ...typed]

  const create = async () => {
    const chosen = [
      { name: 'retention.ms', value: retention },
      { name: 'cleanup.policy', value: cleanup },
      { name: 'milena.delay.enable', value: hasDelay ? 'true' : '' },
    ].filter(({ value }) => value !== '')
    const body = {
      name: topic,
      partition_count: partitions === '' ? undefined : Number(partitions),
      replication_factor: replicas === '' ? undefined : Number(replicas),
      configs: [...chosen, ...more],
    }
    await api('POST', '/milena/v1/topics', { body })
    toast(`Created the topic ${topic}`)
    navigate(topicHref(topic), { replace: true })
  }
  const count = { type: 'number', min: 1, placeholder: 'Default' } as const
  return (
    <FormDialog title="Create a topic" submitLabel="Create" canSubmit={!isIllegal} onSubmit={create} onClose={onClose}>
      <TextField
        label="Name"
        mono
        required
        maxLength={249}
        error={isIllegal && 'A name has only the letters a to z and A to Z, digits, and . _ -'}
        value={name}
        onChange={setName}
      />
      <Columns>
        <TextField label="Partitions" {...count} value={partitions} onChange={setPartitions} />
        <TextField label="Replicas" {...count} value={replicas} onChange={setReplicas} />
      </Columns>
      <Columns>
        <SelectField label="Retention" options={RETENTIONS} value={retention} onChange={setRetention} />
        <SelectField label="Cleanup" options={CLEANUP_POLICIES} value={cleanup} onChange={setCleanup} />
      </Columns>
      <Checkbox
        label="Allow delayed messages"
        hint={`They wait in a second topic, ${topic || 'NAME'}.delayed.`}
        value={hasDelay}
        onChange={setHasDelay}
      />
      <Disclosure summary="More configs">
        <ValidationFields own={checks} onChange={(changes) => setChecks(new Map([...checks, ...changes]))} />
        <PairsField label="Configs" noun="config" value={others} onChange={setOthers} />
      </Disclosure>
      {topic !== '' && !isIllegal && (
        <MissingSubjects topic={topic} own={new Map(more.map(({ name, value }) => [name, value]))} />
      )}
    </FormDialog>
  )
}
