// The quotas of users, client ids and IP addresses.

import { useState } from 'preact/hooks'
import type { Quota } from '../../../service/api/milena/security/quotas.ts'
import { api } from '../../core/api.ts'
import { formatBytes } from '../../core/format.ts'
import { useList } from '../../core/list.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { SearchBox, SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Page, Row, Toolbar } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'

const QUOTAS = '/milena/v1/quotas'

const ENTITY_LABELS: Readonly<Record<string, string>> = { user: 'User', 'client-id': 'Client id', ip: 'IP address' }

const KINDS = [
  { value: 'user', label: 'A user' },
  { value: 'client-id', label: 'A client id' },
  { value: 'user client-id', label: "A user's client id" },
  { value: 'ip', label: 'An IP address' },
]

const LIMITS = [
  { key: 'producer_byte_rate', label: 'Produce', unit: 'bytes per second', text: (n: number) => `${formatBytes(n)}/s` },
  { key: 'consumer_byte_rate', label: 'Fetch', unit: 'bytes per second', text: (n: number) => `${formatBytes(n)}/s` },
  { key: 'request_percentage', label: 'Request time', unit: 'percent of a thread', text: (n: number) => `${n} %` },
  { key: 'controller_mutation_rate', label: 'Partition changes', unit: 'per second', text: (n: number) => `${n}/s` },
  { key: 'connection_creation_rate', label: 'New connections', unit: 'per second', text: (n: number) => `${n}/s` },
]

export function Quotas() {
  const list = useList({ sort: 'name' })
  const page = useResource(
    (signal) => api<{ total: number; quotas: Quota[] }>('GET', QUOTAS, { query: list.query, signal }),
    [list.key],
  )
  const [edited, setEdited] = useState<Quota | 'new' | null>(null)
  const [deleted, setDeleted] = useState<Quota | null>(null)
  const remove = async ({ entity, values }: Quota) => {
    const removals = Object.fromEntries(Object.keys(values).map((key) => [key, null]))
    await api('PATCH', QUOTAS, { body: { entity, values: removals } })
    toast('Removed the quota')
    page.reload()
  }
  const limits = ({ values }: Quota) => (
    <Row>
      {LIMITS.filter(({ key }) => key in values).map(({ key, label, text }) => (
        <Badge key={key} title={key}>
          {label} {text(values[key]!)}
        </Badge>
      ))}
    </Row>
  )
  const menu = (quota: Quota) => (
    <Menu
      label={`Actions for ${quota.name}`}
      items={[
        { label: 'Edit', icon: 'edit', onSelect: () => setEdited(quota) },
        { label: 'Remove', icon: 'trash', danger: true, onSelect: () => setDeleted(quota) },
      ]}
    />
  )
  return (
    <Page
      title="Quotas"
      description="Limits for Kafka clients, counted on each broker. A client above its limit is slowed down."
      actions={
        <Button kind="primary" icon="plus" onClick={() => setEdited('new')}>
          Set quota
        </Button>
      }
    >
      <Toolbar>
        <SearchBox label="Search quotas" value={list.search} onChange={list.setSearch} />
      </Toolbar>
      <Loaded resource={page}>
        {({ quotas, total }) => (
          <Table
            label="Quotas"
            rows={quotas}
            rowKey={({ entity }) => JSON.stringify(entity)}
            list={list}
            total={total}
            empty={
              <EmptyState icon="gauge" title="No quotas">
                Every client may use a broker's whole capacity. A default for all users is a good first quota.
              </EmptyState>
            }
            columns={[
              { title: 'Applies to', sort: 'name', cell: ({ name }) => <span class="mono">{name}</span> },
              { title: 'Limits', cell: limits },
              { title: 'Actions', kind: 'actions', cell: menu },
            ]}
          />
        )}
      </Loaded>
      {edited && (
        <QuotaForm quota={edited === 'new' ? null : edited} onSaved={page.reload} onClose={() => setEdited(null)} />
      )}
      {deleted && (
        <ConfirmByName
          title="Remove the quota"
          name={deleted.name}
          confirmLabel="Remove quota"
          onConfirm={() => remove(deleted)}
          onClose={() => setDeleted(null)}
        >
          <p>These clients get the next less specific quota, or none.</p>
        </ConfirmByName>
      )}
    </Page>
  )
}

const PAGE_SIZE = 1000

async function quotaOf(entity: unknown): Promise<Quota | undefined> {
  for (let offset = 0; ; offset += PAGE_SIZE) {
    const { quotas } = await api<{ quotas: Quota[] }>('GET', QUOTAS, { query: { offset, limit: PAGE_SIZE } })
    const found = quotas.find((one) => JSON.stringify(one.entity) === JSON.stringify(entity))
    if (found !== undefined || quotas.length < PAGE_SIZE) return found
  }
}

function QuotaForm({ quota, onSaved, onClose }: { quota: Quota | null; onSaved(): void; onClose(): void }) {
  const [kind, setKind] = useState('user')
  const [texts, setTexts] = useState<Record<string, string>>({})
  const field = (key: string) => ({
    value: texts[key] ?? String(quota?.values[key] ?? ''),
    onChange: (text: string) => setTexts((old) => ({ ...old, [key]: text })),
  })
  const entity = quota?.entity ?? kind.split(' ').map((type) => ({ type, name: texts[type] || null }))
  const isIp = entity[0]?.type === 'ip'
  const limits = LIMITS.filter(({ key }) => (key === 'connection_creation_rate') === isIp)
  // An empty field removes a limit only when an existing quota is edited.
  const changed = limits.filter(({ key }) => field(key).value !== '' || quota?.values[key] !== undefined)
  const form = JSON.stringify([kind, texts])
  const [asked, setAsked] = useState<{ form: string; text: string } | null>(null)
  const question = asked?.form === form ? asked.text : null
  const save = async () => {
    const old = quota === null && question === null ? await quotaOf(entity) : undefined
    const replaced = changed.flatMap(({ key, label, text }) =>
      old?.values[key] === undefined ? [] : `${label} ${text(old.values[key])}`,
    )
    if (replaced.length > 0) {
      setAsked({ form, text: `A quota for ${old!.name} exists. Do you want to replace ${replaced.join(' and ')}?` })
      return 'keep-open'
    }
    const values = changed.map(({ key }) => [key, field(key).value === '' ? null : Number(field(key).value)])
    await api('PATCH', QUOTAS, { body: { entity, values: Object.fromEntries(values) } })
    toast('Saved the quota')
    return onSaved()
  }
  return (
    <FormDialog
      title={quota ? `Edit the quota of ${quota.name}` : 'Set a quota'}
      description={question !== null && <strong role="alert">{question}</strong>}
      danger={question !== null}
      submitLabel={question === null ? 'Save' : 'Replace'}
      canSubmit={changed.length > 0}
      onSubmit={save}
      onClose={onClose}
    >
      {!quota && (
        <>
          <SelectField label="Applies to" options={KINDS} value={kind} onChange={setKind} />
          <Columns>
            {entity.map(({ type }) => (
              <TextField key={type} label={ENTITY_LABELS[type]!} mono hint="Empty sets the default." {...field(type)} />
            ))}
          </Columns>
        </>
      )}
      {limits.map(({ key, label, unit }) => (
        <TextField
          key={key}
          label={`${label}, ${unit}`}
          type="number"
          min={0}
          step="any"
          placeholder="No limit"
          {...field(key)}
        />
      ))}
    </FormDialog>
  )
}
