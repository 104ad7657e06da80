// The configs of a topic. Edits are collected, and saved together after a look at the differences.

import { useState } from 'preact/hooks'
import type { Config } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount, formatDuration } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { Form, SearchBox, TextField } from '../../ui/fields.tsx'
import { Row, Toolbar } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Topic, topicUrl } from './topic.ts'

/** By name. null removes the topic's own value. */
type Edits = ReadonlyMap<string, string | null>

const SOURCES = { topic: 'Topic', broker: 'Broker', cluster: 'Cluster', static: 'Properties', default: 'Default' }
/** A change of these can delete messages. */
const CLEANUP_CONFIGS = ['retention.ms', 'retention.bytes', 'cleanup.policy']

export function TopicConfigs({ topic, onChange }: { topic: Topic; onChange(): void }) {
  const url = `${topicUrl(topic.name)}/configs`
  const resource = useResource((signal) => api<{ configs: Config[] }>('GET', url, { signal }), [])
  const list = useList({ limit: 1000 })
  const [edits, setEdits] = useState<Edits>(new Map())
  const [isReviewing, setReviewing] = useState(false)

  const edit = (config: Config, value: string | null) => {
    const next = new Map(edits).set(config.name, value)
    if (value === null ? config.source !== 'topic' : value === (config.value ?? '')) next.delete(config.name)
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
            <Toolbar end={buttons}>
              <SearchBox label="Search configs" value={list.search} onChange={list.setSearch} />
            </Toolbar>
            <ConfigTable {...pageLocally(ownFirst(configs), list, ({ name }) => name)} edits={edits} onEdit={edit} />
          </Form>
          {isReviewing && <Review configs={configs} edits={edits} onSave={save} onClose={() => setReviewing(false)} />}
        </>
      )}
    </Loaded>
  )
}

const ownFirst = (configs: readonly Config[]): Config[] =>
  configs.toSorted((a, b) => Number(b.source === 'topic') - Number(a.source === 'topic'))

function newValue({ name, value, default_value: fallback }: Config, edits: Edits): string | null {
  return edits.has(name) ? (edits.get(name) ?? fallback) : value
}

/** 604800000 of retention.ms is 7 d. */
function inWords(name: string, value: string | null): string | null {
  if (value === '9223372036854775807' || (value === '-1' && name.startsWith('retention.'))) return 'no limit'
  if (value === null || !/^\d{4,15}$/.test(value)) return null
  return name.endsWith('.ms') ? formatDuration(value) : name.endsWith('.bytes') ? formatBytes(value) : null
}

const Value = ({ name, value }: { name: string; value: string | null }) => (
  <>
    {value ? <span class="mono">{value}</span> : <span class="muted">{value === null ? 'not set' : 'empty'}</span>}{' '}
    {inWords(name, value) && <span class="muted nowrap">({inWords(name, value)})</span>}
  </>
)

interface ConfigTableProps extends ReturnType<typeof pageLocally<Config>> {
  edits: Edits
  onEdit(config: Config, value: string | null): void
}

function ConfigTable({ edits, onEdit, ...page }: ConfigTableProps) {
  const isEditable = (config: Config) => canInCluster('full') && !config.read_only
  const value = (config: Config) => {
    const shown = newValue(config, edits)
    if (!isEditable(config)) return <Value name={config.name} value={shown} />
    return (
      <Row>
        <TextField label={config.name} hideLabel mono value={shown ?? ''} onChange={(text) => onEdit(config, text)} />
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
      <Button kind="ghost" small icon="undo" label={`Reset ${config.name}`} onClick={() => onEdit(config, null)} />
    )
  return (
    <Table
      label="Configs"
      {...page}
      rowKey={({ name }) => name}
      details={({ documentation }) => <p class="muted">{documentation ?? 'This config has no description.'}</p>}
      columns={[
        { title: 'Name', cell: ({ name }) => <span class="mono">{name}</span> },
        { title: 'Value', cell: value },
        { title: 'Default', cell: (config) => <Value name={config.name} value={config.default_value} /> },
        { title: 'Source', kind: 'narrow', cell: source },
        { title: 'Reset', kind: 'actions', cell: reset },
      ]}
    />
  )
}

function Review(props: { configs: readonly Config[]; edits: Edits; onSave(): unknown; onClose(): void }) {
  const { configs, edits, onSave, onClose } = props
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
        <Notice tone="warning">Messages that the new settings do not keep are deleted within minutes.</Notice>
      )}
    </FormDialog>
  )
}
