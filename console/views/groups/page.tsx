// The page of one group: its lag, its partitions and its members.

import { useState } from 'preact/hooks'
import type { GroupDetails } from '../../../service/api/milena/groups/schemas.ts'
import { api } from '../../core/api.ts'
import type { ViewProps } from '../../core/area.ts'
import { formatCompact, formatDuration, formatNumber, formatSum, NONE } from '../../core/format.ts'
import { queryString } from '../../core/http.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Chart } from '../../ui/chart.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { Badge, Stat, Stats, Time } from '../../ui/display.tsx'
import { Card, Page, Tabs } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { QueueLink } from '../topics/badges.tsx'
import { labelOf } from '../topics/queue-resources.tsx'
import { topicHref } from '../topics/topic.ts'
import { groupHref, groupUrl } from './group.ts'
import { StateBadge } from './list.tsx'
import { ResetDialog } from './reset-dialog.tsx'
import { formatLagTime, MemberTable, PositionTable, type TopicLinks } from './tables.tsx'
import { directionOf, recordLags, type Sample, samplesOf, slopeOf } from './trend.ts'

/** A job may have a transaction for each of its tasks, and each may write to every partition. */
const MAX_NAMED = 3

export function GroupPage({ params: { id = '', tab } }: ViewProps) {
  const load = async (signal: AbortSignal) => {
    const group = await api<GroupDetails>('GET', groupUrl(id), { query: { history: true }, signal })
    recordLags([group])
    return group
  }
  const resource = useResource(load, [], { pollMs: 3000 })
  const [dialog, setDialog] = useState<'reset' | 'delete' | null>(null)
  const close = () => setDialog(null)
  const group = resource.data
  const badges = group && (
    <>
      <Badge>{group.type}</Badge>
      <StateBadge state={group.state} />
    </>
  )
  const actions = group?.queue === null && canInCluster('full') && (
    <>
      <Button icon="undo" onClick={() => setDialog('reset')}>
        Reset offsets
      </Button>
      <Button kind="danger" icon="trash" onClick={() => setDialog('delete')}>
        Delete
      </Button>
    </>
  )
  return (
    <Page
      title={labelOf(id, group?.queue_labels)}
      description={group?.queue && <span class="mono">{id}</span>}
      crumbs={[{ label: 'Groups', href: href('/groups') }]}
      badges={badges}
      actions={actions}
    >
      <Loaded resource={resource}>{(loaded) => <Content group={loaded} showsMembers={tab === 'members'} />}</Loaded>
      {group && dialog === 'reset' && <ResetDialog group={group} onReset={resource.reload} onClose={close} />}
      {group && dialog === 'delete' && <DeleteDialog group={group} onClose={close} />}
    </Page>
  )
}

function Content({ group, showsMembers }: { group: GroupDetails; showsMembers: boolean }) {
  const { id, queue, members, partitions } = group
  const samples = samplesOf(id)
  const links: TopicLinks = {
    labels: group.queue_labels,
    topic: topicHref,
    messages:
      canInCluster('user') && queue === null
        ? (topic, start) => topicHref(topic, 'messages') + queryString(start)
        : null,
  }
  return (
    <>
      {queue && (
        <Notice>
          This group belongs to the queue <QueueLink queue={queue} />. Reset and delete it there.
        </Notice>
      )}
      {!group.lag_complete && (
        <Notice tone="warning">
          Some partitions have no commit or are offline. The lag leaves them out, so it has no trend.
        </Notice>
      )}
      <OpenTransactions group={group} />
      <Stats>
        <Stat
          label="Lag"
          value={formatSum(group.lag, group.lag_complete)}
          hint={group.caught_up && Number(group.lag) > 0 ? 'offsets, with nothing to read' : 'offsets'}
        />
        <Stat
          label="Time behind"
          value={formatSum(group.lag_seconds, group.lag_complete, () => formatLagTime(group.lag_seconds))}
          hint="age of the oldest waiting message"
        />
        <TrendStat samples={samples} />
        <Stat
          label="Members"
          value={formatNumber(members.length)}
          hint={group.assignor && `${group.assignor} assignor`}
        />
      </Stats>
      {samples.length > 0 && (
        <Card title="Lag" description="In the last 10 minutes">
          <Chart
            label="Lag over time"
            times={samples.map(({ time }) => time)}
            series={[{ label: 'Offsets', values: samples.map(({ lag }) => lag) }]}
            spanMs={60_000}
            height={130}
          />
        </Card>
      )}
      <Tabs
        label="Parts of the group"
        tabs={[
          { label: 'Partitions', href: groupHref(id), isCurrent: !showsMembers, count: partitions.length },
          { label: 'Members', href: groupHref(id, 'members'), isCurrent: showsMembers, count: members.length },
        ]}
      />
      {showsMembers ? (
        <MemberTable {...{ members, links }} />
      ) : (
        <PositionTable positions={partitions} isShare={group.type === 'share'} links={links} />
      )}
    </>
  )
}

function OpenTransactions({ group: { open_transactions: all, queue_labels } }: { group: GroupDetails }) {
  if (all.length === 0) return null
  const placeText = ({ topic, partition, offset, awaits }: (typeof all)[number]['partitions'][number]) =>
    `${labelOf(topic, queue_labels)}-${partition} ${awaits === 'offset' ? 'with the pending' : 'from'} offset ${offset}`
  return (
    <Notice
      title={
        all.length === 1
          ? 'An open transaction holds this group back'
          : `${all.length} open transactions hold this group back`
      }
    >
      {all.slice(0, MAX_NAMED).map(({ transactional_id: id, producer_id, start_time, partitions }) => (
        <div key={producer_id}>
          <span class={id === null ? undefined : 'mono'}>{id ?? 'A transaction'}</span> of producer {producer_id} has
          been open since <Time value={start_time} /> (<Time value={start_time} relative />
          ), in {partitions.slice(0, MAX_NAMED).map(placeText).join(', ')}
          {partitions.length > MAX_NAMED && ` and ${partitions.length - MAX_NAMED} more`}.
        </div>
      ))}
      <div>Consumers with read_committed continue when a transaction commits, aborts or times out.</div>
    </Notice>
  )
}

function TrendStat({ samples }: { samples: readonly Sample[] }) {
  const slope = slopeOf(samples)
  if (slope === null) return <Stat label="Trend" value={NONE} hint={samples.length > 0 && 'measuring'} />
  const rate = `${formatCompact(Math.abs(slope))} per second`
  const { lag } = samples.at(-1)!
  const end = slope < 0 && lag > 0 ? `, done in ${formatDuration((lag / -slope) * 1000, 1)}` : ''
  return (
    <Stat
      label="Trend"
      value={directionOf(slope)}
      tone={slope > 0 ? 'warning' : 'neutral'}
      hint={slope !== 0 && rate + end}
    />
  )
}

function DeleteDialog({ group: { id, members }, onClose }: { group: GroupDetails; onClose(): void }) {
  const remove = async () => {
    await api('DELETE', groupUrl(id))
    toast(`Deleted the group ${id}`)
    navigate(href('/groups'), { replace: true })
  }
  return (
    <ConfirmByName title="Delete the group" name={id} confirmLabel="Delete group" onConfirm={remove} onClose={onClose}>
      <p>This deletes the group's offsets. Its next consumers start where their auto.offset.reset says.</p>
      {members.length > 0 && <Notice tone="warning">The group has active members. Stop them first.</Notice>}
    </ConfirmByName>
  )
}
