// One queue: its counters, and a tab for each thing that can be seen or done with it.

import { useState } from 'preact/hooks'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import type { ViewProps } from '../../core/area.ts'
import { formatCount, formatNumber } from '../../core/format.ts'
import { ApiError } from '../../core/http.ts'
import { href, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { Badge, Stat, Stats } from '../../ui/display.tsx'
import { Page, Row, Tabs } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { CancelDialog } from './cancel.tsx'
import { Connect } from './connect.tsx'
import { DeadLetters } from './dead-letters.tsx'
import { Delayed } from './delayed.tsx'
import { Groups } from './groups.tsx'
import { JobPanel, JobSearch } from './job-panel.tsx'
import { JOB_VIEWS, Jobs, JobViews } from './jobs.tsx'
import { Keys } from './keys.tsx'
import { Messages } from './messages.tsx'
import { PauseButton, PausedBadge, PausedGroups } from './pause.tsx'
import { Policies } from './policies.tsx'
import { isId, isKafkaMode, loadGroups, loadQueue, MODES, POLL_MS, type QueueProps, queueHref } from './queue.ts'
import { type Held, Receive } from './receive.tsx'
import { Schedules } from './schedules.tsx'
import { QueueSendDialog } from './send-dialog.tsx'
import { QueueSettings } from './settings.tsx'

const CRUMBS = [{ label: 'Queues', href: href('/queues') }]

const showsJobs = (tab: string): boolean => JOB_VIEWS.some(({ value }) => value === tab)

export function QueuePage({ params }: ViewProps) {
  const { queue: idOrName = '', tab = '' } = params
  const resource = useResource(
    async (signal) => {
      const queue = await loadQueue(idOrName, signal)
      return { queue, groups: await loadGroups(queue, signal) }
    },
    [idOrName],
    { pollMs: POLL_MS },
  )
  /** null: the dialog is closed. */
  const [sending, setSending] = useState<{ original?: Message } | null>(null)
  const [changeCount, setChangeCount] = useState(0)
  // Kept here, so that the messages stay in hand while the user looks at other tabs.
  const [held, setHeld] = useState<readonly Held[]>([])
  const { queue, groups = [] } = resource.data ?? {}
  const canUse = canInProject('user')
  // No policy denies the changing of policies, so somebody who has denied themselves the queue can undo that.
  const isLockedOut =
    resource.error instanceof ApiError && resource.error.status === 403 && isId(idOrName) && canInProject('full')
  const onSend = (original?: Message) => setSending({ original })
  const onChange = () => {
    setChangeCount((count) => count + 1)
    resource.reload()
  }

  const content = (props: QueueProps, current: string) => {
    if (current === 'messages' && canUse) return <Messages {...props} version={changeCount} onSend={onSend} />
    if (current === 'receive' && canUse) return <Receive {...props} held={held} setHeld={setHeld} />
    if (current === 'keys' && canUse) return <Keys {...props} />
    if (current === 'groups') return <Groups {...props} />
    if (current === 'dead-letters') return <DeadLetters {...props} version={changeCount} onSend={onSend} />
    if (showsJobs(current)) return <Jobs {...props} view={current} version={changeCount} />
    if (current === 'delayed') return <Delayed {...props} version={changeCount} />
    if (current === 'settings') return <QueueSettings {...props} />
    if (current === 'schedules') return <Schedules {...props} />
    if (current === 'connect') return <Connect {...props} />
    if (!['messages', 'receive', 'keys'].includes(current)) return <EmptyState icon="search" title="No such tab" />
    return <EmptyState icon="lock" title="Reading messages needs the role user" />
  }
  const current = tab || (canUse ? 'messages' : 'groups')
  const actions = queue && canUse && (
    <>
      <JobSearch />
      {groups.length === 1 && <PauseButton queue={queue} group={groups[0]!} reload={resource.reload} noun="queue" />}
      <Button kind="primary" icon="send" onClick={() => onSend()}>
        Send message
      </Button>
    </>
  )
  const badges = queue && (
    <>
      <Badge>{MODES[queue.queue_mode].label}</Badge>
      <PausedBadge names={groups.filter(({ paused }) => paused).map(({ name }) => name)} groupCount={groups.length} />
    </>
  )
  const [jobId, cancelledId] = [queryParam('job'), queryParam('cancel')]
  return (
    <Page
      title={queue?.name ?? 'Queue'}
      crumbs={CRUMBS}
      description={queue?.description}
      badges={badges}
      actions={actions}
    >
      <Loaded resource={resource}>
        {(data) => {
          const props = { ...data, reload: resource.reload }
          return (
            <>
              <PausedGroups {...props} />
              <Summary {...props} current={current} />
              {showsJobs(current) && (
                <Row>
                  <JobViews queue={data.queue} view={current} />
                </Row>
              )}
              {content(props, current)}
            </>
          )
        }}
      </Loaded>
      {isLockedOut && <Policies queue={{ id: idOrName }} onChange={resource.reload} />}
      {queue && sending && (
        <QueueSendDialog queue={queue} original={sending.original} onSent={onChange} onClose={() => setSending(null)} />
      )}
      {queue && !canUse && jobId + cancelledId !== '' && (
        <Dialog title="Job" onClose={() => setQuery({ job: null, cancel: null })}>
          <EmptyState icon="lock" title="Reading a job needs the role user">
            An administrator can grant it.
          </EmptyState>
        </Dialog>
      )}
      {queue && canUse && jobId !== '' && <JobPanel key={jobId} queue={queue} id={jobId} onChange={onChange} />}
      {queue && canUse && cancelledId !== '' && (
        <CancelDialog queue={queue} id={cancelledId} onDone={onChange} onClose={() => setQuery({ cancel: null })} />
      )}
    </Page>
  )
}

function Summary({ queue, groups, current }: QueueProps & { current: string }) {
  const isKafka = isKafkaMode(queue.queue_mode)
  const canUse = canInProject('user')
  const attempts = queue.max_consume_count
  const isCounted = groups.length > 0 && groups.every((group) => group.available_messages !== undefined)
  // A broadcast group's own position does not move when its subscribers acknowledge.
  const shared = groups.filter(({ mode }) => mode === 'shared')
  const backlog = isCounted && shared.length > 0 ? Math.max(...shared.map((one) => one.available_messages ?? 0)) : null
  const isTarget = queue.is_dead_letter_queue
  const received = isTarget ? (backlog ?? 0) : 0
  const dead = groups.reduce((sum, group) => sum + (group.available_deadletters ?? 0), received)
  const limit = attempts === undefined ? 'unlimited attempts' : `after ${formatCount(attempts, 'attempt')}`
  const fate = queue.dead_letter_queue_id === undefined ? limit : 'they go on to its dead letter queue'
  const expired = groups.reduce((sum, group) => sum + (group.expired_messages ?? 0), 0)
  const expiredLetters = groups.reduce((sum, group) => sum + (group.expired_deadletters ?? 0), 0)
  const tab = (name: string, label: string, count?: number) => ({
    label,
    count: count ? formatNumber(count) : undefined,
    href: queueHref(queue, name, { group: queryParam('group') }),
    isCurrent: name === current,
  })
  return (
    <>
      <Stats>
        <Stat label="Produced" value={formatNumber(queue.produced_messages)} hint="since its creation" />
        <Stat
          label="Backlog"
          value={formatNumber(backlog)}
          hint={
            shared.length === 0 ? 'no shared group' : shared.length > 1 ? 'of the slowest group' : 'not acknowledged'
          }
        />
        {!isKafka && <Stat label="Delayed" value={formatNumber(queue.delayed_messages)} hint="not due yet" />}
        {!isKafka && (
          <Stat
            label="Dead letters"
            value={attempts === undefined && !isTarget ? 'Off' : formatNumber(isCounted ? dead : undefined)}
            tone={dead > 0 ? 'danger' : 'neutral'}
            hint={isTarget && dead === received ? 'from other queues' : fate}
            href={queueHref(queue, 'dead-letters', { group: queryParam('group') })}
          />
        )}
        {expired + expiredLetters > 0 && (
          <Stat
            label="Expired"
            value={formatNumber(expired)}
            tone="warning"
            hint={expiredLetters > 0 ? `and ${formatCount(expiredLetters, 'dead letter')}` : 'never acknowledged'}
          />
        )}
        {Boolean(queue.cancelled_messages) && (
          <Stat label="Cancelled" value={formatNumber(queue.cancelled_messages)} hint="since its creation" />
        )}
      </Stats>
      <Tabs
        label="Views of the queue"
        tabs={[
          canUse && tab('messages', 'Messages'),
          { ...tab('running', 'Jobs'), isCurrent: showsJobs(current) },
          canUse && tab('receive', 'Receive'),
          tab('groups', 'Groups', groups.length),
          canUse && queue.fair === true && tab('keys', 'Keys'),
          !isKafka && tab('delayed', 'Delayed', queue.delayed_messages),
          tab('schedules', 'Schedules'),
          tab('settings', 'Settings'),
          tab('connect', 'Connect'),
        ]}
      />
    </>
  )
}
