// The configs of a topic. Edits are collected, and saved together after a look at the differences.

import { useState } from 'preact/hooks'
import type { Config } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount, formatDuration } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { useUnsavedChanges } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { Form, SearchBox, SelectField, TextField } from '../../ui/fields.tsx'
import { Row, Toolbar } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Topic, topicUrl } from './topic.ts'
import { MissingSubjects, ValidationFields } from './validation.tsx'

/** By name. null removes the topic's own value. */
type Edits = ReadonlyMap<string, string | null>

const SOURCES = { topic: 'Topic', broker: 'Broker', cluster: 'Cluster', static: 'Properties', default: 'Default' }
const SWITCH = ['false', 'true']
/** A change of these can delete messages. */
const CLEANUP_CONFIGS = ['retention.ms', 'retention.bytes', 'cleanup.policy']

export function TopicConfigs({ topic, onChange }: { topic: Topic; onChange(): void }) {
  const url = `${topicUrl(topic.name)}/configs`
  const resource = useResource((signal) => api<{ configs: Config[] }>('GET', url, { signal }), [])
  const list = useList({ limit: 1000 })
  const [edits, setEdits] = useState<Edits>(new Map())
  const [isReviewing, setReviewing] = useState(false)

  useUnsavedChanges(edits.size > 0)

  const edit = (changes: Edits) => {
    const next = new Map([...edits, ...changes])
    for (const { name, source, value: saved } of resource.data!.configs) {
      const value = changes.get(name)
      if (value === null ? source !== 'topic' : value === (saved ?? '')) next.delete(name)
    }
    setEdits(next)
  }
  const save = async () => {
    await api('PATCH', url, { body: { configs: [...edits].map(([name, value]) => ({ name, value })) } })
    toast(`Saved ${formatCount(edits.size, 'config')}`)
    setEdits(new Map())
    resource.reload()
    onChange()
  }
  const buttons = edits.size > 0 && (
    <>
      <Button onClick={() => setEdits(new Map())}>Discard</Button>
      <Button kind="primary" type="submit">
        Review {formatCount(edits.size, 'change')}
      </Button>
    </>
  )
  return (
    <Loaded resource={resource}>
      {({ configs }) => (
        <>
          <Form onSubmit={() => setReviewing(edits.size > 0)}>
            {topic.kind === 'topic' && !topic.is_protected && (
              <ValidationFields own={ownAfter(configs, edits)} disabled={!canInCluster('full')} onChange={edit} />
            )}
            <Toolbar end={buttons}>
              <SearchBox label="Search configs" value={list.search} onChange={list.setSearch} />
            </Toolbar>
            <ConfigTable {...pageLocally(ownFirst(configs), list, ({ name }) => name)} edits={edits} onEdit={edit} />
          </Form>
          {isReviewing && <Review {...{ topic, configs, edits }} onSave={save} onClose={() => setReviewing(false)} />}
        </>
      )}
    </Loaded>
  )
}

const ownFirst = (configs: readonly Config[]): Config[] =>
  configs.toSorted((a, b) => Number(b.source === 'topic') - Number(a.source === 'topic'))

const ownAfter = (configs: readonly Config[], edits: Edits): Edits =>
  new Map([
    ...configs.flatMap(({ name, value, source }) => (source === 'topic' ? [[name, value] as const] : [])),
    ...edits,
  ])

function newValue({ name, value, default_value: fallback }: Config, edits: Edits): string | null {
  return edits.has(name) ? (edits.get(name) ?? fallback) : value
}

/** 604800000 of retention.ms is 7 d. */
function inWords(name: string, value: string | null): string | null {
  if (value === '9223372036854775807' || (value === '-1' && name.startsWith('retention.'))) return 'no limit'
  if (value === null || !/^\d{4,15}$/.test(value)) return null
  return name.endsWith('.ms') ? formatDuration(value) : name.endsWith('.bytes') ? formatBytes(value) : null
}

/** It can break after each dot. A long name or class would otherwise leave no room for the fields. */
const Dotted = ({ text }: { text: string }) => (
  <span class="mono">{text.split(/(?<=[a-z]\.)/).flatMap((part) => [part, <wbr />])}</span>
)

const Value = ({ name, value }: { name: string; value: string | null }) => (
  <>
    {value ? <Dotted text={value} /> : <span class="muted">{value === null ? 'not set' : 'empty'}</span>}{' '}
    {inWords(name, value) && <span class="muted nowrap">({inWords(name, value)})</span>}
  </>
)

interface ConfigTableProps extends ReturnType<typeof pageLocally<Config>> {
  edits: Edits
  onEdit(changes: Edits): void
}

function ConfigTable({ edits, onEdit, ...page }: ConfigTableProps) {
  const set = ({ name }: Config, value: string | null) => onEdit(new Map([[name, value]]))
  const isEditable = (config: Config) => canInCluster('full') && !config.read_only
  const value = (config: Config) => {
    const shown = newValue(config, edits)
    if (!isEditable(config)) return <Value name={config.name} value={shown} />
    const field = { label: config.name, hideLabel: true, onChange: (text: string) => set(config, text) }
    if (SWITCH.includes(config.default_value ?? '')) {
      return <SelectField {...field} options={SWITCH} value={shown?.trim().toLowerCase() ?? 'false'} />
    }
    return (
      <Row>
        <TextField {...field} mono value={shown ?? ''} />
        <span class="muted nowrap">{inWords(config.name, shown)}</span>
      </Row>
    )
  }
  const source = ({ name, source }: Config) => {
    if (edits.has(name))
      return (
        <Button small type="submit" title="Not saved yet">
          Review
        </Button>
      )
    return source === 'topic' ? <Badge tone="info">Topic</Badge> : <span class="muted">{SOURCES[source]}</span>
  }
  const reset = (config: Config) =>
    isEditable(config) &&
    (edits.has(config.name) ? edits.get(config.name) !== null : config.source === 'topic') && (
      <Button kind="ghost" small icon="undo" label={`Reset ${config.name}`} onClick={() => set(config, null)} />
    )
  return (
    <Table
      label="Configs"
      {...page}
      rowKey={({ name }) => name}
      details={({ documentation }) => <p class="muted">{documentation ?? 'This config has no description.'}</p>}
      columns={[
        { title: 'Name', cell: ({ name }) => <Dotted text={name} /> },
        { title: 'Value', cell: value },
        { title: 'Default', cell: (config) => <Value name={config.name} value={config.default_value} /> },
        { title: 'Source', kind: 'narrow', cell: source },
        { title: 'Reset', kind: 'actions', cell: reset },
      ]}
    />
  )
}

function Review(props: { topic: Topic; configs: readonly Config[]; edits: Edits; onSave(): unknown; onClose(): void }) {
  const { topic, configs, edits, onSave, onClose } = props
  const after = (config: Config) => (
    <>
      <Value name={config.name} value={newValue(config, edits)} />{' '}
      {edits.get(config.name) === null && <Badge>Default</Badge>}
    </>
  )
  return (
    <FormDialog title="Save these changes?" size="wide" submitLabel="Save" onSubmit={onSave} onClose={onClose}>
      <Table
        label="Changes"
        rows={configs.filter(({ name }) => edits.has(name))}
        rowKey={({ name }) => name}
        columns={[
          { title: 'Name', cell: ({ name }) => <span class="mono">{name}</span> },
          { title: 'Before', cell: ({ name, value }) => <Value name={name} value={value} /> },
          { title: 'After', cell: after },
        ]}
      />
      {CLEANUP_CONFIGS.some((name) => edits.has(name)) && (
        <Notice tone="warning">
          Messages that the new settings do not keep are deleted within minutes.{' '}
          {topic.messages !== null && `The topic has up to ${formatCount(topic.messages, 'message')}.`}
        </Notice>
      )}
      <MissingSubjects topic={topic.name} own={ownAfter(configs, edits)} />
    </FormDialog>
  )
}
