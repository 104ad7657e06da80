// The list of mirrors.

import { useState } from 'preact/hooks'
import type { ListedMirror } from '../../../service/api/milena/mirrors/schemas.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { Page } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { CreateDialog } from './dialogs.tsx'
import { MIRRORS, mirrorHref, POLL, progressBar, stateBadge } from './mirror.tsx'

const COLUMNS: readonly Column<ListedMirror>[] = [
  { title: 'Name', cell: ({ name }) => <a href={mirrorHref(name)}>{name}</a> },
  { title: 'State', cell: stateBadge },
  { title: 'Source', kind: 'fill', cell: ({ settings }) => settings.source.join(', ') },
  { title: 'Progress', cell: progressBar },
  { title: 'Topics', kind: 'number', cell: (row) => formatNumber(row.topic_count) },
  { title: 'Lag', kind: 'number', cell: (row) => formatNumber(row.lag) },
  { title: 'Problems', kind: 'number', cell: (row) => row.findings.filter(({ level }) => level !== 'note').length },
]

export function Mirrors() {
  const resource = useResource((signal) => api<{ mirrors: ListedMirror[] }>('GET', MIRRORS, { signal }), [], POLL)
  const [isCreating, setCreating] = useState(false)
  const create = (
    <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
      Create mirror
    </Button>
  )
  const empty = (
    <EmptyState icon="copy" title="No mirrors yet">
      Create one to move here from another Kafka cluster, or to keep a standby of it.
    </EmptyState>
  )
  return (
    <Page title="Mirrors" description="Copies of other clusters' topics, with the same offsets." actions={create}>
      <Loaded resource={resource}>
        {({ mirrors }) => (
          <Table label="Mirrors" rows={mirrors} rowKey={(row) => row.name} columns={COLUMNS} empty={empty} />
        )}
      </Loaded>
      {isCreating && <CreateDialog onClose={() => setCreating(false)} />}
    </Page>
  )
}
