// The dead letters of a group, by cause, with redrive and discard. Looking at them locks nothing.

import { useEffect, useState } from 'preact/hooks'
import type { Discarded, Resent } from '../../../service/api/dms/queues/consume.ts'
import type { Causes } from '../../../service/api/dms/queues/inspect.ts'
import type { Origin } from '../../../service/api/dms/queues/schemas.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { formatCount, formatNumber } from '../../core/format.ts'
import { queryParam, setQuery } from '../../core/location.ts'
import { useAction, useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { Segmented } from '../../ui/fields.tsx'
import { Row, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, ErrorNotice, Notice } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { linkTo, MessageBrowser } from '../messages/browser.tsx'
import { messageId } from '../messages/message.ts'
import { PayloadLine } from '../messages/payload-view.tsx'
import { chosenGroup, GroupSelect, NoGroups } from './group-choice.tsx'
import { BODY_LENGTH, JobSummary } from './job.tsx'
import { type Group, groupUrl, POLL_MS, type QueueMessage, type QueueProps, queueHref } from './queue.ts'
import { ReceivedLetters } from './received-letters.tsx'

const CAUSES_POLL_MS = 30_000
const CAUSES: Readonly<Record<string, { label: string; title: string }>> = {
  failed: { label: 'Failed', title: 'A worker reported a failure on the last attempt' },
  timeout: { label: 'Timed out', title: 'The lock of the last attempt ended without an acknowledgement' },
  rejected: { label: 'Rejected', title: 'A worker rejected it' },
  expired: { label: 'Expired', title: 'The retention ended before its next attempt' },
  unknown: { label: 'Unknown', title: 'The leader changed before the cause was stored' },
}

type Letter = QueueMessage & { readonly origin: Origin; readonly state: 'waiting' | 'locked' }

interface Choice {
  readonly body: object
  readonly count: number
  readonly subject: string
}

/** It is fixed when its dialog opens, because letters and the selection change meanwhile. */
type Confirmation = Choice & { readonly operation: 'resend' | 'discard' }

/** `keys` are those of rows. */
const choiceOf = (keys: readonly string[]): Choice => ({
  body: { messages: keys.map((key) => ({ message_offset: Number(key.split(':')[1]) })) },
  count: keys.length,
  subject: formatCount(keys.length, 'selected dead letter'),
})

type DeadLettersProps = QueueProps & { version: number; onSend(original: Message): void }

export function DeadLetters(props: DeadLettersProps) {
  const { queue, groups } = props
  const group = chosenGroup(groups, (one) => Boolean(one.available_deadletters))
  const hasOwn = groups.some((one) => one.available_deadletters)
  if (queue.is_dead_letter_queue && (!hasOwn || queryParam('received') !== '')) return <ReceivedLetters {...props} />
  if (queue.max_consume_count === undefined) {
    const enable = canInProject('full') && (
      <LinkButton href={queueHref(queue, 'settings', { edit: 1 })}>Turn them on</LinkButton>
    )
    return (
      <EmptyState icon="message" title="This queue keeps no dead letters" action={enable}>
        A message that fails is delivered again and again.
      </EmptyState>
    )
  }
  return group === undefined ? <NoGroups queue={queue} /> : <GroupLetters key={group.id} {...props} group={group} />
}

function GroupLetters({ queue, groups, group, reload, version, onSend }: DeadLettersProps & { group: Group }) {
  const url = groupUrl(queue, group, '/deadletters')
  const total = group.available_deadletters ?? 0
  const cause = queryParam('cause')
  const canUse = canInProject('user')
  const [keys, setKeys] = useState<ReadonlySet<string>>(new Set())
  const [changeCount, setChangeCount] = useState(0)
  const [confirming, setConfirming] = useState<Confirmation | null>(null)
  // Each arrival and each departure changes one of the two counters.
  const causes = useResource(
    (signal) => api<Causes>('GET', `${url}/causes`, { signal }),
    [url, total, group.produced_deadletters, changeCount],
    { pollMs: CAUSES_POLL_MS },
  )
  // The default group would otherwise change when its last letter is gone.
  useEffect(() => {
    if (groups.length > 1 && queryParam('group') === '') setQuery({ group: group.name })
  }, [])

  const apply = async (operation: Confirmation['operation'], { body, count }: Choice) => {
    try {
      reportOutcome(await api<Outcome>('POST', `${url}/${operation}`, { body }), count)
    } finally {
      setChangeCount((old) => old + 1)
      reload()
    }
  }
  const redrive = useAction((chosen: readonly string[]) => apply('resend', choiceOf(chosen)))
  const counted = cause === '' ? total : (causes.data?.causes.find((one) => one.cause === cause)?.count ?? 0)
  const confirm = (operation: Confirmation['operation']) => {
    const body = { ...(cause === '' ? { all: true } : { cause }), before_offset: group.produced_deadletters }
    const subject = `all ${formatCount(counted, 'dead letter')}${cause && ` with the cause “${labelOf(cause)}”`}`
    setConfirming({ operation, ...(keys.size > 0 ? choiceOf([...keys]) : { body, count: counted, subject }) })
  }
  const actions = canUse && (
    <>
      <Button icon="trash" disabled={counted + keys.size === 0} onClick={() => confirm('discard')}>
        {keys.size > 0 ? `Discard ${keys.size} selected` : 'Discard all'}
      </Button>
      <Button
        icon="undo"
        busy={redrive.isBusy}
        disabled={counted + keys.size === 0}
        onClick={() => (keys.size > 0 ? redrive.run([...keys]) : confirm('resend'))}
      >
        {keys.size > 0 ? `Retry ${keys.size} selected` : 'Retry all'}
      </Button>
    </>
  )
  const empty =
    group.available_deadletters === undefined ? (
      <EmptyState icon="clock" title="The dead letters cannot be counted at present" />
    ) : (
      <EmptyState icon="success" title={`No dead letters in ${group.name}${cause && ' with this cause'}`}>
        A message comes here when it has failed or timed out {formatCount(queue.max_consume_count ?? 0, 'time')}.
      </EmptyState>
    )
  const redriveButton = (letter: Message) => {
    const run = () => {
      setQuery({ message: null })
      return redrive.run([messageId(letter)])
    }
    return (
      <Row>
        <Button kind="primary" icon="undo" onClick={run}>
          Retry in {group.name}
        </Button>
      </Row>
    )
  }
  const close = () => setConfirming(null)
  return (
    <>
      <Toolbar end={actions}>
        <GroupSelect {...{ groups, group }} note={(one) => ` (${formatNumber(one.available_deadletters)})`} />
        <Segmented
          label="Cause"
          options={causeOptions(total, cause, causes.data)}
          value={cause}
          onChange={(chosen) => setQuery({ cause: chosen })}
        />
      </Toolbar>
      {queue.dead_letter_queue_id !== undefined && (
        <Notice
          action={
            <LinkButton small href={queueHref({ id: queue.dead_letter_queue_id }, 'dead-letters', { received: 1 })}>
              Open it
            </LinkButton>
          }
        >
          Dead letters go on to this queue's dead letter queue.
        </Notice>
      )}
      {queue.is_dead_letter_queue && (
        <Notice
          action={
            <Button small onClick={() => setQuery({ received: 1 })}>
              Show them
            </Button>
          }
        >
          This queue also receives the dead letters of other queues.
        </Notice>
      )}
      <ErrorNotice error={redrive.error ?? causes.error} />
      {!canUse && (total === 0 ? empty : <Notice>Reading and redriving dead letters needs the role user.</Notice>)}
      {canUse && (
        <MessageBrowser<Letter>
          url={url}
          scope={cause === '' ? undefined : { cause }}
          name={`${queue.name}-${group.name}-dead-letters`}
          partitionCount={1}
          version={`${version}:${changeCount}`}
          pollMs={POLL_MS}
          ownColumns={columnsOf((letter) => redrive.run([messageId(letter)]))}
          selection={{ keys, onChange: setKeys }}
          extra={redriveButton}
          onResend={onSend}
          empty={empty}
        />
      )}
      {confirming?.operation === 'resend' && (
        <FormDialog
          title="Retry dead jobs"
          submitLabel="Retry"
          onSubmit={() => apply('resend', confirming)}
          onClose={close}
        >
          <p>
            This redrives {confirming.subject} to the group {group.name}, with a new count of attempts. A search does
            not narrow it; select letters for that.
          </p>
        </FormDialog>
      )}
      {confirming?.operation === 'discard' && (
        <ConfirmByName
          title="Discard dead letters"
          name={group.name}
          confirmLabel="Discard"
          onConfirm={() => apply('discard', confirming)}
          onClose={close}
        >
          <p>
            This drops {confirming.subject} of the group {group.name}. They cannot be redriven afterwards.
            {!('messages' in confirming.body) && ' A search does not narrow it; select letters for that.'}
          </p>
        </ConfirmByName>
      )}
    </>
  )
}

type Outcome = Partial<Resent & Discarded>

export function reportOutcome({ resent, discarded, complete, too_large: tooLarge }: Outcome, expected: number): void {
  const count = resent ?? discarded ?? 0
  const done = `${resent === undefined ? 'Discarded' : 'Redrove'} ${formatCount(count, 'dead letter')}`
  if (!complete) toast(`${done}. The time ran out; repeat it for the rest.`, 'warning')
  else if (tooLarge) toast(`${done}. These are too large for the queue, and stay: ${tooLarge.join(', ')}.`, 'warning')
  else if (count < expected) toast(`${done}. The others are locked by a consumer, or gone.`, 'warning')
  else toast(done)
}

const labelOf = (cause: string): string => (Object.hasOwn(CAUSES, cause) ? CAUSES[cause]!.label : cause)

function causeOptions(total: number, chosen: string, data: Causes | undefined) {
  const counts = new Map<string, number>(data?.causes.map(({ cause, count }) => [cause, count]))
  if (chosen !== '' && !counts.has(chosen)) counts.set(chosen, 0)
  const suffix = data?.complete === false ? '+' : ''
  const sum = data?.complete ? data.causes.reduce((all, { count }) => all + count, 0) : total
  return [
    { value: '', label: `All causes (${formatNumber(sum)})` },
    ...Array.from(counts, ([value, count]) => ({
      value,
      label: `${labelOf(value)} (${formatNumber(count)}${suffix})`,
    })),
  ]
}

function columnsOf(retry: (letter: Letter) => unknown): Column<Letter>[] {
  return [
    {
      title: 'Job and last error',
      kind: 'wraps',
      cell: (letter) => (
        <JobSummary id={letter.message_id} error={letter.origin.reason}>
          <a href={linkTo(letter)} title="Open the dead letter">
            <PayloadLine payload={letter.value} length={BODY_LENGTH} />
          </a>
        </JobSummary>
      ),
    },
    {
      title: 'Cause',
      kind: 'narrow',
      cell: ({ origin: { cause }, state }) => (
        <>
          <Badge tone="danger" title={CAUSES[cause]?.title}>
            {labelOf(cause)}
          </Badge>{' '}
          {state === 'locked' && <Badge tone="info">Locked</Badge>}
        </>
      ),
    },
    { title: 'Attempts', kind: 'number', cell: ({ origin }) => origin.delivery_count },
    { title: 'Since', kind: 'narrow', cell: ({ timestamp }) => <Time value={timestamp} relative /> },
    {
      title: 'Actions',
      kind: 'actions',
      cell: (letter) => (
        <Button small title="Redrives it, with a new count of attempts" onClick={() => retry(letter)}>
          Retry
        </Button>
      ),
    },
  ]
}
