// The groups of a queue: their backlog, and their creation, reset and deletion.

import { useState } from 'preact/hooks'
import { PRIORITIES } from '../../../protocol/priorities.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { navigate, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { Columns, Row, Toolbar } from '../../ui/layout.tsx'
import { Menu } from '../../ui/menu.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { AtStake } from './at-stake.tsx'
import { NoGroups } from './group-choice.tsx'
import { GroupLimits, LimitsDialog } from './limits.tsx'
import { PauseButton } from './pause.tsx'
import {
  type Group,
  groupUrl,
  labelsFault,
  labelsIn,
  NAME_PATTERN,
  type Queue,
  type QueueProps,
  queueHref,
  queueUrl,
} from './queue.ts'
import { DeadLetterCount, ExpiredCount } from './queue-list.tsx'
import { ResetDialog } from './reset-dialog.tsx'

const OLDEST_POLL_MS = 10_000

const MATCHES = [
  { value: 'or', label: 'Any of the labels' },
  { value: 'and', label: 'All of the labels' },
]

export function Groups(props: QueueProps) {
  const { queue, groups, reload } = props
  const [dialog, setDialog] = useState<{ kind: 'reset' | 'limits' | 'delete'; group: Group } | null>(null)
  const [canUse, canChange] = [canInProject('user'), canInProject('full')]
  const close = () => setDialog(null)
  const remove = async (group: Group) => {
    await api('DELETE', groupUrl(queue, group))
    toast(`Deleted the group ${group.name}`)
    reload()
  }
  const tabOf = (tab: string, { name }: Group) => queueHref(queue, tab, { group: name })
  const menu = (group: Group) => (
    <Menu
      label={`Actions for ${group.name}`}
      items={[
        canUse && { label: 'Receive', icon: 'download', onSelect: () => navigate(tabOf('receive', group)) },
        { label: 'Show jobs', icon: 'clock', onSelect: () => navigate(tabOf('running', group)) },
        canUse &&
          group.mode !== 'broadcast' && {
            label: 'Set limits',
            icon: 'gauge',
            onSelect: () => setDialog({ kind: 'limits', group }),
          },
        canUse && { label: 'Reset position', icon: 'undo', onSelect: () => setDialog({ kind: 'reset', group }) },
        canChange && {
          label: 'Delete',
          icon: 'trash',
          danger: true,
          onSelect: () => setDialog({ kind: 'delete', group }),
        },
      ]}
    />
  )
  const backlog = ({ name, available_messages: count }: Group) =>
    count && canUse ? (
      <a href={queueHref(queue, 'messages', { backlog: name })}>{formatNumber(count)}</a>
    ) : (
      formatNumber(count)
    )
  const create = (
    <Button icon="plus" onClick={() => setQuery({ create: 1 })}>
      Create group
    </Button>
  )
  return (
    <>
      {groups.length > 0 && (
        <Toolbar end={canChange && create}>
          <p class="muted">
            Every group gets each message. Consumed includes the expired and cancelled ones. A broadcast group's backlog
            is what a new subscriber would get.
          </p>
        </Toolbar>
      )}
      <Table
        label="Groups"
        rows={groups}
        rowKey={(group) => group.id}
        empty={<NoGroups queue={queue} />}
        columns={[
          { title: 'Name', cell: (group) => <span class="strong">{group.name}</span> },
          {
            title: 'Delivery',
            cell: (group) => (
              <Row>
                <Badge>{group.mode === 'broadcast' ? 'Broadcast' : 'Shared'}</Badge>
                {Boolean(group.tags?.length) && <span>Labels: {group.tags?.join(` ${group.tag_type} `)}</span>}
                <GroupLimits group={group} />
              </Row>
            ),
          },
          { title: 'Consumed', kind: 'number', cell: (group) => formatNumber(group.consumed_messages) },
          { title: 'Backlog', kind: 'number', cell: backlog },
          queue.priorities === true && {
            title: 'High / normal / low',
            kind: 'number',
            cell: (group) => PRIORITIES.map((one) => formatNumber(group.available_by_priority?.[one])).join(' / '),
          },
          canUse && { title: 'Oldest', kind: 'number', cell: (group) => <OldestMessage {...{ queue, group }} /> },
          {
            title: 'Dead letters',
            kind: 'number',
            cell: (group) => (
              <DeadLetterCount queue={queue} count={group.available_deadletters} href={tabOf('dead-letters', group)} />
            ),
          },
          { title: 'Expired', kind: 'number', cell: (group) => <ExpiredCount count={group.expired_messages} /> },
          {
            title: 'Actions',
            kind: 'actions',
            cell: (group) => (
              <Row>
                <PauseButton {...{ queue, group, reload }} />
                {menu(group)}
              </Row>
            ),
          },
        ]}
      />
      {canChange && queryParam('create') !== '' && <CreateGroupDialog {...props} />}
      {dialog?.kind === 'reset' && <ResetDialog queue={queue} group={dialog.group} onDone={reload} onClose={close} />}
      {dialog?.kind === 'limits' && <LimitsDialog {...{ queue, reload }} group={dialog.group} onClose={close} />}
      {dialog?.kind === 'delete' && (
        <ConfirmByName
          title="Delete the group"
          name={dialog.group.name}
          confirmLabel="Delete"
          onConfirm={() => remove(dialog.group)}
          onClose={close}
        >
          <AtStake groups={groups.filter(({ id }) => id === dialog.group.id)} />
          <p>Its position and its dead letters are lost. The other groups keep their messages.</p>
        </ConfirmByName>
      )}
    </>
  )
}

/** The lag in time: when the oldest message of the group's backlog was sent. */
function OldestMessage({ queue, group }: { queue: Queue; group: Group }) {
  const hasBacklog = Boolean(group.available_messages)
  const { data } = useResource(
    async (signal) => {
      if (!hasBacklog) return null
      const [url, body] = [groupUrl(queue, group, '/messages/search'), { order: 'oldest', limit: 1 }]
      return (await api<{ messages: Message[] }>('POST', url, { body, signal })).messages[0]?.timestamp
    },
    [group.id, hasBacklog],
    { pollMs: OLDEST_POLL_MS },
  )
  return <Time value={data} relative />
}

function CreateGroupDialog({ queue, reload }: QueueProps) {
  const [name, setName] = useState('')
  const [isBroadcast, setBroadcast] = useState(false)
  const [labels, setLabels] = useState('')
  const [match, setMatch] = useState('or')
  const create = async () => {
    const group = { name, mode: isBroadcast ? 'broadcast' : 'shared', tags: labelsIn(labels), tag_type: match }
    await api('POST', queueUrl(queue, '/groups'), { body: { groups: [group] } })
    toast(`Created the group ${name}`)
    reload()
  }
  return (
    <FormDialog
      title="Create a group"
      description="It starts at the oldest message of the queue."
      submitLabel="Create"
      canSubmit={labelsFault(labels) === null}
      onSubmit={create}
      onClose={() => setQuery({ create: null })}
    >
      <TextField
        label="Name"
        required
        mono
        maxLength={32}
        pattern={NAME_PATTERN}
        hint="Letters, digits, _ and -"
        value={name}
        onChange={setName}
      />
      <Columns>
        <TextField
          label="Only these labels"
          mono
          hint="Up to three; empty for all messages"
          error={labelsFault(labels)}
          value={labels}
          onChange={setLabels}
        />
        <SelectField
          label="A message needs"
          options={MATCHES}
          disabled={labelsIn(labels).length < 2}
          value={match}
          onChange={setMatch}
        />
      </Columns>
      <Checkbox
        label="Broadcast"
        hint="Every subscriber gets every message, instead of one worker."
        value={isBroadcast}
        onChange={setBroadcast}
      />
    </FormDialog>
  )
}
