// The state of the backup, its restore points, and the backups of dedicated instances.

import type { BackupState, RestorePoint, TakenPoint } from '../../../service/api/milena/backups/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatDuration, NONE } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { href } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { Badge, Stat, Stats, Time } from '../../ui/display.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { BackupRisks } from '../overview/problems.tsx'
import { BACKUPS, isComplete, POINTS, pinBadge, stateBadge } from './point.tsx'

const STATE_POLL = { pollMs: 5000 }
/** Each poll reads from the bucket. */
const POINTS_POLL = { pollMs: 30_000 }

const COLUMNS: readonly Column<RestorePoint>[] = [
  { title: 'Point', needsTitle: true, cell: ({ id }) => <a href={href(`/backups/${id}`)}>{id}</a> },
  { title: 'Time', sort: 'time', cell: ({ time }) => <Time value={time} /> },
  { title: 'State', cell: stateBadge },
  { title: 'Note', cell: (point) => pinBadge(point) || NONE },
  { title: 'To download', kind: 'number', cell: (point) => formatBytes(point.download_size) },
  { title: 'Tiered', kind: 'number', cell: (point) => formatBytes(point.tiered_size) },
]

const INSTANCE_COLUMNS: readonly Column<BackupState['instances'][number]>[] = [
  { title: 'Instance', cell: ({ name }) => name },
  { title: 'Id', cell: ({ id }) => <span class="mono">{id}</span> },
  {
    title: 'Backup',
    cell: ({ is_saved }) => (
      <Badge dot tone={is_saved ? 'success' : 'warning'}>
        {is_saved ? 'Saved' : 'Not saved'}
      </Badge>
    ),
  },
  { title: 'Problem', cell: ({ problem }) => problem ?? NONE },
]

export function Backups() {
  const list = useList({ sort: 'time', order: 'desc' })
  const state = useResource((signal) => api<BackupState>('GET', BACKUPS, { signal }), [], STATE_POLL)
  const { has_bucket: hasBucket = false, instances = [] } = state.data ?? {}
  const points = useResource(
    async (signal) =>
      hasBucket ? (await api<{ points: RestorePoint[] }>('GET', POINTS, { signal })).points : undefined,
    [hasBucket],
    POINTS_POLL,
  )
  const take = async () => {
    const point = await api<TakenPoint>('POST', POINTS)
    const [reason = ''] = [...point.lacking, ...(point.omissions ?? []).map((omission) => `It lacks ${omission}.`)]
    if (point.damage !== undefined) toast(`Took restore point ${point.id}, but ${point.damage}.`, 'danger')
    else if (isComplete(point)) toast(`Took restore point ${point.id}.`)
    else toast(`Restore point ${point.id} is partial. ${reason}`, 'danger')
    points.reload()
    state.reload()
  }
  const actions = hasBucket && (
    <Button kind="primary" icon="plus" onClick={take}>
      Take a point
    </Button>
  )
  const empty = (
    <EmptyState icon="undo" title="No restore points yet">
      The first is taken when the cluster has a topic to save.
    </EmptyState>
  )
  return (
    <Page title="Backups" description="The points to which a topic or the cluster can be restored." actions={actions}>
      <Loaded resource={state}>{(backup) => <Summary backup={backup} oldest={points.data?.[0]} />}</Loaded>
      {hasBucket && (
        <Loaded resource={points}>
          {(all = []) => (
            <Table
              label="Restore points"
              {...pageLocally(all, list, ({ id }) => id, { time: ({ time }) => time })}
              rowKey={({ id }) => id}
              columns={COLUMNS}
              empty={empty}
            />
          )}
        </Loaded>
      )}
      {hasBucket && instances.length > 0 && (
        <Card flush title="Dedicated instances" description="Each has restore points of its own.">
          <Table label="Instances" rows={instances} rowKey={({ id }) => id} columns={INSTANCE_COLUMNS} />
        </Card>
      )}
    </Page>
  )
}

function Summary({ backup, oldest }: { backup: BackupState; oldest: RestorePoint | undefined }) {
  if (!backup.has_bucket) {
    return (
      <EmptyState icon="undo" title="The cluster saves nothing in a bucket">
        Set <span class="mono">milena.backup.enable</span> and <span class="mono">milena.remote.url</span> on every
        node.
      </EmptyState>
    )
  }
  return (
    <>
      <BackupRisks risks={backup.risks} allClear="A restore would bring back all topics and instances." />
      <Stats>
        <Stat label="Age of the backup" value={formatDuration(backup.age_ms, 1)} hint="What a disaster would lose" />
        <Stat
          label="Last check"
          value={<Time relative value={backup.checked_time} />}
          hint="Of the objects in the bucket"
        />
        <Stat
          label="Oldest point"
          value={<Time relative value={oldest?.time} />}
          hint="How far back a restore can go"
        />
      </Stats>
    </>
  )
}
