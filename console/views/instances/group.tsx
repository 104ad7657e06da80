// One group of an instance: its partitions and members, and its reset and deletion.

import { useState } from 'preact/hooks'
import type { GroupSummary, ShownGroup } from '../../../service/api/dms/instances/kafka/group-views.ts'
import { api } from '../../core/api.ts'
import { formatNumber, formatSum } from '../../core/format.ts'
import { path } from '../../core/http.ts'
import { navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { Badge, Stat, Stats } from '../../ui/display.tsx'
import { SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Row, Toolbar } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import type { Member, Position } from '../groups/group.ts'
import { StateBadge } from '../groups/list.tsx'
import { TARGETS } from '../groups/reset-dialog.tsx'
import { MemberTable, PositionTable, type TopicLinks } from '../groups/tables.tsx'
import { type InstanceProps, instanceHref, instanceUrl } from './instance.ts'

const POLL_MS = 3000

/** The API has -1 for an unknown figure. */
const known = (figure: number): string | null => (figure < 0 ? null : String(figure))

export const formatLag = ({ lag, lag_complete }: GroupSummary): string => formatSum(known(lag), lag_complete)

const membersOf = ({ members }: ShownGroup): Member[] =>
  members.map(({ member_id: id, ...same }) => ({ ...same, id, instance_id: null }))

function positionsOf({ members, group_message_offsets: offsets }: ShownGroup): Position[] {
  const assigned = members.flatMap(({ client_id: id, assignment }) =>
    assignment.flatMap(({ topic, partitions }) => partitions.map((index) => ({ key: `${topic}/${index}`, id }))),
  )
  const readers = Map.groupBy(assigned, ({ key }) => key)
  return offsets.map(({ topic, partition, ...figures }) => ({
    topic,
    partition,
    offset: known(figures.message_current_offset),
    start_offset: known(figures.message_log_start_offset),
    end_offset: known(figures.message_log_end_offset),
    lag: known(figures.lag),
    lag_seconds: null,
    client_ids: readers.get(`${topic}/${partition}`)?.map(({ id }) => id) ?? [],
  }))
}

export function InstanceGroup({ instance, id }: InstanceProps & { id: string }) {
  const url = instanceUrl(instance, path`/groups/${id}`)
  const resource = useResource((signal) => api<ShownGroup>('GET', url, { signal }), [url], { pollMs: POLL_MS })
  const [dialog, setDialog] = useState<'reset' | 'delete' | null>(null)
  const close = () => setDialog(null)
  const group = resource.data
  const remove = async () => {
    await api('DELETE', url)
    toast(`Deleted the group ${id}`)
    navigate(instanceHref(instance, 'groups'), { replace: true })
  }
  const actions = group && canInProject('full') && (
    <>
      <Button icon="undo" disabled={group.group_message_offsets.length === 0} onClick={() => setDialog('reset')}>
        Reset offsets
      </Button>
      <Button icon="trash" onClick={() => setDialog('delete')}>
        Delete group
      </Button>
    </>
  )
  return (
    <>
      <Toolbar end={actions}>
        <Row>
          <LinkButton icon="left" href={instanceHref(instance, 'groups')}>
            All groups
          </LinkButton>
          <h2>{id}</h2>
          {group && <Badge>{group.group_type}</Badge>}
          {group && <StateBadge state={group.state} />}
        </Row>
      </Toolbar>
      <Loaded resource={resource}>{(loaded) => <Content instance={instance} group={loaded} />}</Loaded>
      {group && dialog === 'reset' && <Reset url={url} group={group} onReset={resource.reload} onClose={close} />}
      {group && dialog === 'delete' && (
        <ConfirmByName title="Delete the group" name={id} confirmLabel="Delete" onConfirm={remove} onClose={close}>
          <p>This deletes the group's offsets. Its next consumers start where their auto.offset.reset says.</p>
          <ActiveMembers group={group} />
        </ConfirmByName>
      )}
    </>
  )
}

function Content({ instance, group }: InstanceProps & { group: ShownGroup }) {
  const canRead = canInProject('user')
  const links: TopicLinks = {
    topic: (topic) =>
      canRead ? instanceHref(instance, 'messages', { topic }) : instanceHref(instance, 'topics', { search: topic }),
    messages: canRead ? (topic, start) => instanceHref(instance, 'messages', { topic, ...start }) : null,
  }
  const { members, assignment_strategy: assignor } = group
  return (
    <>
      <Stats>
        <Stat label="Lag" value={formatLag(group)} hint="offsets" />
        <Stat label="Members" value={formatNumber(members.length)} hint={assignor && `${assignor} assignor`} />
      </Stats>
      <PositionTable isShare={group.group_type === 'share'} positions={positionsOf(group)} links={links} />
      {members.length > 0 && <MemberTable members={membersOf(group)} links={links} />}
    </>
  )
}

const ActiveMembers = ({ group }: { group: ShownGroup }) =>
  group.members.length === 0 ? null : <Notice tone="warning">The group has active members. Stop them first.</Notice>

function Reset({ url, group, onReset, onClose }: { url: string; group: ShownGroup; onReset(): void; onClose(): void }) {
  const [form, setForm] = useState({ to: 'earliest', time: '', offset: '', topic: '' })
  const field = (name: keyof typeof form) => ({
    value: form[name],
    onChange: (value: string) => setForm({ ...form, [name]: value }),
  })
  const topics = [...new Set(group.group_message_offsets.map(({ topic }) => topic))]
  const reset = async () => {
    // An offset outside the log becomes its nearer end.
    const offset = { earliest: 0, latest: Number.MAX_SAFE_INTEGER }[form.to] ?? Number(form.offset)
    const target = form.to === 'time' ? { timestamp: new Date(form.time).getTime() } : { message_offset: offset }
    await api('PUT', `${url}/reset-message-offset`, { body: { topic: form.topic, ...target } })
    toast(`Reset the offsets of ${group.group_id}`)
    onReset()
  }
  return (
    <ConfirmByName
      title="Reset the offsets"
      name={group.group_id}
      confirmLabel="Reset"
      onConfirm={reset}
      onClose={onClose}
    >
      <ActiveMembers group={group} />
      <Columns>
        <SelectField label="Move to" options={TARGETS} {...field('to')} />
        {form.to === 'time' && <TextField label="Time" type="datetime-local" step={1} required {...field('time')} />}
        {form.to === 'offset' && <TextField label="Offset" mono pattern="\d{1,15}" required {...field('offset')} />}
      </Columns>
      <SelectField
        label="Topic"
        options={[{ value: '', label: 'All that the group reads' }, ...topics]}
        {...field('topic')}
      />
    </ConfirmByName>
  )
}
