// One subject: the schema of a version, the list of versions, and the difference between two of them.

import { useState } from 'preact/hooks'
import { layOut } from '../../../client/registry/schema-text.ts'
import { FORMAT_NAMES, type Setting } from '../../../client/registry/subjects.ts'
import { contextOf, subjectIn } from '../../../schemas/contexts.ts'
import type { ViewProps } from '../../core/area.ts'
import { useList } from '../../core/list.ts'
import { href, navigate, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Badge, CodeBlock, Facts } from '../../ui/display.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { Card, Page, Tabs, Toolbar } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { DeleteDialog, LevelDialog, meaningOf } from './dialogs.tsx'
import { Difference } from './difference.tsx'
import { RegisterDialog } from './register.tsx'
import { registry, subjectHref } from './registry.ts'

/** Each costs a request. */
const MAX_SHOWN_REFERRERS = 20

interface TabProps {
  subject: string
  /** In ascending order. */
  versions: readonly number[]
}

async function load(subject: string, signal: AbortSignal) {
  const subjects = registry(signal)
  const [versions, latest, level, mode] = await Promise.all([
    subjects.versions(subject),
    subjects.version(subject, 'latest'),
    subjects.setting('config', subject),
    subjects.setting('mode', subject),
  ])
  return { versions, latest, level, mode: mode.value }
}

export function SubjectPage({ params: { subject = '', tab } }: ViewProps) {
  const resource = useResource((signal) => load(subject, signal), [subject])
  const [dialog, setDialog] = useState<'register' | 'level' | { deleted: number | null } | null>(null)
  const close = () => setDialog(null)
  const { data, reload } = resource
  const actions = (
    <>
      {canInCluster('user') && (
        <Button kind="primary" icon="plus" onClick={() => setDialog('register')}>
          Add version
        </Button>
      )}
      {canInCluster('full') && (
        <Menu
          label="More actions"
          class="button secondary icon-only"
          items={[
            { label: 'Change compatibility', icon: 'settings', onSelect: () => setDialog('level') },
            { label: 'Delete subject', icon: 'trash', danger: true, onSelect: () => setDialog({ deleted: null }) },
          ]}
        />
      )}
    </>
  )
  const badges = data && (
    <>
      <Badge>{FORMAT_NAMES[data.latest.schemaType]}</Badge>
      {data.mode !== 'READWRITE' && <Badge tone="warning">Mode {data.mode}</Badge>}
    </>
  )
  return (
    <Page
      title={subject}
      crumbs={[{ label: 'Schemas', href: href('/schemas') }]}
      badges={badges}
      actions={data && actions}
    >
      <Loaded resource={resource}>
        {({ versions, latest, level }) => (
          <>
            <Tabs
              label="Subject"
              tabs={[
                { label: 'Schema', href: subjectHref(subject), isCurrent: tab !== 'versions' && tab !== 'compare' },
                {
                  label: 'Versions',
                  href: subjectHref(subject, 'versions'),
                  isCurrent: tab === 'versions',
                  count: versions.length,
                },
                { label: 'Compare', href: subjectHref(subject, 'compare'), isCurrent: tab === 'compare' },
              ]}
            />
            {tab === 'versions' ? (
              <Versions {...{ subject, versions }} onDelete={(deleted) => setDialog({ deleted })} />
            ) : tab === 'compare' ? (
              <Compare {...{ subject, versions }} />
            ) : (
              <Schema {...{ subject, versions, level }} />
            )}
            {dialog === 'register' && <RegisterDialog latest={latest} onSaved={reload} onClose={close} />}
            {dialog === 'level' && <LevelDialog subject={subject} onSaved={reload} onClose={close} />}
            {dialog !== null && typeof dialog === 'object' && (
              <DeleteDialog
                subject={subject}
                version={dialog.deleted}
                onDeleted={dialog.deleted === null || versions.length === 1 ? () => navigate(href('/schemas')) : reload}
                onClose={close}
              />
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}

/** The version that a parameter of the URL names. */
function versionIn(parameter: string, fallback: number): number {
  const text = queryParam(parameter)
  return /^[1-9]\d{0,9}$/.test(text) ? Number(text) : fallback
}

function VersionField(props: { label: string; parameter: string; value: number; versions: readonly number[] }) {
  const { label, parameter, value, versions } = props
  const options = versions.toReversed().map((one, index) => ({
    value: String(one),
    label: `Version ${one}${index === 0 ? ' (latest)' : ''}`,
  }))
  return (
    <SelectField
      label={label}
      options={options}
      value={String(value)}
      onChange={(one) => setQuery({ [parameter]: one })}
    />
  )
}

const VersionLink = ({ subject, version }: { subject: string; version: number }) => (
  <a href={subjectHref(subject, '', { version })}>
    {subject}, version {version}
  </a>
)

async function loadSchema(subject: string, version: number, signal: AbortSignal) {
  const subjects = registry(signal)
  const [found, ids] = await Promise.all([subjects.version(subject, version), subjects.referrers(subject, version)])
  const uses = await Promise.all(
    ids.slice(0, MAX_SHOWN_REFERRERS).map((id) => subjects.usesOf(id, contextOf(found.subject))),
  )
  return { ...found, text: layOut(found), referrers: uses.flat(), moreCount: ids.length - uses.length }
}

function Schema({ subject, versions, level }: TabProps & { level: Setting }) {
  const version = versionIn('version', versions.at(-1)!)
  const resource = useResource((signal) => loadSchema(subject, version, signal), [subject, version])
  return (
    <>
      <Toolbar>
        <VersionField label="Version" parameter="version" value={version} versions={versions} />
      </Toolbar>
      <Loaded resource={resource}>
        {({ id, text, references, referrers, moreCount }) => (
          <Card>
            <div class="stack">
              <Facts
                facts={[
                  ['Schema id', id],
                  [
                    'Compatibility',
                    <>
                      {level.value}
                      {level.isInherited && ' (default)'}
                      <div class="muted">{meaningOf(level.value)}</div>
                    </>,
                  ],
                  references.length > 0 && [
                    'References',
                    references.map((one) => (
                      <div key={one.name}>
                        <div>
                          <VersionLink {...one} subject={subjectIn(one.subject, contextOf(subject))} />
                        </div>
                        <div class="muted">as {one.name}</div>
                      </div>
                    )),
                  ],
                  referrers.length > 0 && [
                    'Used by',
                    <>
                      {referrers.map((one, index) => (
                        <div key={index}>
                          <VersionLink {...one} />
                        </div>
                      ))}
                      {moreCount > 0 && <div class="muted">and {moreCount} more</div>}
                    </>,
                  ],
                ]}
              />
              <CodeBlock text={text} label="the schema" />
            </div>
          </Card>
        )}
      </Loaded>
    </>
  )
}

function Versions({ subject, versions, onDelete }: TabProps & { onDelete(version: number): void }) {
  const list = useList({ limit: 25 })
  const shown = versions.toReversed().slice(list.offset, list.offset + list.limit)
  const resource = useResource(
    (signal) => Promise.all(shown.map((version) => registry(signal).version(subject, version))),
    [subject, shown.join()],
  )
  const changesOf = (to: number) => {
    const from = versions[versions.indexOf(to) - 1]
    return from && <a href={subjectHref(subject, 'compare', { from, to })}>Since version {from}</a>
  }
  return (
    <Loaded resource={resource}>
      {(rows) => (
        <Table
          label="Versions"
          {...{ rows, list }}
          total={versions.length}
          rowKey={({ version }) => version}
          columns={[
            {
              title: 'Version',
              cell: ({ version }) => <a href={subjectHref(subject, '', { version })}>Version {version}</a>,
            },
            { title: 'Schema id', cell: ({ id }) => id },
            { title: 'Format', cell: ({ schemaType }) => FORMAT_NAMES[schemaType] },
            { title: 'Changes', cell: ({ version }) => changesOf(version) },
            canInCluster('full') && {
              title: 'Actions',
              kind: 'actions',
              cell: ({ version }) => (
                <Button
                  kind="ghost"
                  small
                  icon="trash"
                  label={`Delete version ${version}`}
                  onClick={() => onDelete(version)}
                />
              ),
            },
          ]}
        />
      )}
    </Loaded>
  )
}

function Compare({ subject, versions }: TabProps) {
  const to = versionIn('to', versions.at(-1)!)
  const from = versionIn('from', versions.at(-2) ?? to)
  const resource = useResource(
    (signal) => Promise.all([registry(signal).version(subject, from), registry(signal).version(subject, to)]),
    [subject, from, to],
  )
  if (versions.length === 1) {
    return (
      <Card>
        <EmptyState icon="schema" title="This subject has only one version" />
      </Card>
    )
  }
  return (
    <>
      <Toolbar>
        <VersionField label="From" parameter="from" value={from} versions={versions} />
        <VersionField label="To" parameter="to" value={to} versions={versions} />
      </Toolbar>
      <Loaded resource={resource}>{([older, newer]) => <Difference from={older} to={newer} />}</Loaded>
    </>
  )
}
