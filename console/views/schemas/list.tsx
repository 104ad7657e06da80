// The subjects of the schema registry.

import { useState } from 'preact/hooks'
import { FORMAT_NAMES, isSubjectName } from '../../../client/registry/subjects.ts'
import { type List, pageLocally, useList } from '../../core/list.ts'
import { queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { SearchBox, Segmented } from '../../ui/fields.tsx'
import { Page, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { EmptyOrHidden } from '../security/hidden-by-acls.tsx'
import { DeleteDialog, LevelDialog } from './dialogs.tsx'
import { RegisterDialog } from './register.tsx'
import { registry, subjectHref } from './registry.ts'

const STATES = [
  { value: '', label: 'Active' },
  { value: 'deleted', label: 'Deleted' },
]

/** Only the subjects of one page are described, because each comes with its whole schema. */
async function load(list: List, deletedOnly: boolean, signal: AbortSignal) {
  const subjects = registry(signal)
  const { rows: names, total } = pageLocally(await subjects.names({ deletedOnly }), list, String, { name: String })
  const latestOf = (name: string) => (deletedOnly || !isSubjectName(name) ? null : subjects.find(name, 'latest'))
  const rows = await Promise.all(names.map(async (name) => ({ name, latest: await latestOf(name) })))
  return { rows, total, deletedOnly }
}

export function SubjectList() {
  const list = useList({ sort: 'name', limit: 25 })
  const state = queryParam('state') === 'deleted' ? 'deleted' : ''
  const page = useResource((signal) => load(list, state === 'deleted', signal), [list.key, state])
  const [dialog, setDialog] = useState<'create' | 'level' | { purged: string } | null>(null)
  const close = () => setDialog(null)
  const actions = (
    <>
      {canInCluster('full') && (
        <Button icon="settings" onClick={() => setDialog('level')}>
          Default compatibility
        </Button>
      )}
      {canInCluster('user') && (
        <Button kind="primary" icon="plus" onClick={() => setDialog('create')}>
          Create subject
        </Button>
      )}
    </>
  )
  return (
    <Page title="Schemas" description="A subject holds the versions of one schema." actions={actions}>
      <Toolbar>
        <SearchBox label="Search subjects" value={list.search} onChange={list.setSearch} />
        <Segmented label="State" options={STATES} value={state} onChange={(state) => list.setFilter({ state })} />
      </Toolbar>
      <Loaded resource={page}>
        {({ rows, total, deletedOnly }) =>
          deletedOnly ? (
            <Table
              label="Deleted subjects"
              {...{ rows, total, list }}
              rowKey={({ name }) => name}
              empty={<EmptyState icon="schema" title="No deleted subjects" />}
              columns={[
                { title: 'Subject', sort: 'name', cell: ({ name }) => name },
                canInCluster('full') && {
                  title: 'Actions',
                  kind: 'actions',
                  cell: ({ name }) => (
                    <Button
                      kind="ghost"
                      small
                      icon="trash"
                      label={`Delete ${name} permanently`}
                      onClick={() => setDialog({ purged: name })}
                    />
                  ),
                },
              ]}
            />
          ) : (
            <Table
              label="Subjects"
              {...{ rows, total, list }}
              rowKey={({ name }) => name}
              empty={
                <EmptyOrHidden noun="subjects" icon="schema" title="No subjects yet">
                  A producer’s serializer registers its schema by itself, as <code>TOPIC-value</code>.
                </EmptyOrHidden>
              }
              columns={[
                { title: 'Subject', sort: 'name', cell: ({ name }) => <a href={subjectHref(name)}>{name}</a> },
                { title: 'Format', cell: ({ latest }) => latest && FORMAT_NAMES[latest.schemaType] },
                { title: 'Latest version', kind: 'number', cell: ({ latest }) => latest?.version },
                { title: 'Id', kind: 'number', cell: ({ latest }) => latest?.id },
              ]}
            />
          )
        }
      </Loaded>
      {dialog === 'create' && <RegisterDialog latest={null} onClose={close} />}
      {dialog === 'level' && <LevelDialog subject={null} onClose={close} />}
      {dialog !== null && typeof dialog === 'object' && (
        <DeleteDialog subject={dialog.purged} version={null} isSoftDeleted onDeleted={page.reload} onClose={close} />
      )}
    </Page>
  )
}
