// Receives messages by hand, as a worker would, and acknowledges them, fails them or renews their locks.

import { useEffect, useRef, useState } from 'preact/hooks'
import { parseDuration } from '../../../protocol/quantities.ts'
import type { Consumed } from '../../../service/api/dms/queues/consume.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { path } from '../../core/http.ts'
import { useAction, useResource } from '../../core/resource.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { Badge, Facts, Time, useNow } from '../../ui/display.tsx'
import { Form, SelectField, TextField } from '../../ui/fields.tsx'
import { Card, Columns, Disclosure, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, ErrorNotice, Loaded, Notice } from '../../ui/states.tsx'
import { Labels } from '../messages/message-panel.tsx'
import { PayloadBlock } from '../messages/payload-view.tsx'
import { DurationField, type DurationRange, durationFault } from './duration-field.tsx'
import { chosenGroup, GroupSelect, NoGroups } from './group-choice.tsx'
import { type Group, groupUrl, type Queue, type QueueProps, queueHref, queueUrl } from './queue.ts'

const COUNTS = ['1', '5', '10']
const LOCKS = [
  { value: '30', label: '30 seconds' },
  { value: '120', label: '2 minutes' },
  { value: '300', label: '5 minutes' },
  { value: '3600', label: '1 hour' },
  { value: '43200', label: '12 hours' },
]
const RETRY_DELAYS: DurationRange = ['0', '7d']

export interface Held extends Consumed {
  readonly group: Group
  readonly lockMs: number
  /** On this browser's clock. */
  readonly untilMs: number
}

/** `later` is a failure after which the message waits. */
type Settlement = 'success' | 'fail' | 'later' | 'reject' | 'release' | 'postponed'

type Outcome = { readonly kind: 'empty' } | { readonly kind: Settlement; readonly message: Held }

interface ReceiveProps extends QueueProps {
  held: readonly Held[]
  setHeld(change: (held: readonly Held[]) => readonly Held[]): void
}

export function Receive({ queue, groups, reload, held, setHeld }: ReceiveProps) {
  const [count, setCount] = useState('1')
  const [lock, setLock] = useState('120')
  const [subscriber, setSubscriber] = useState('console')
  const [outcome, setOutcome] = useState<Outcome | null>(null)
  const controls = useRef<HTMLDivElement>(null)
  // A receive that is left behind would lock messages which nobody sees.
  const [leaving] = useState(() => new AbortController())
  useEffect(() => () => leaving.abort(), [])
  const group = chosenGroup(groups)

  const receive = useAction(async (from: Group) => {
    setOutcome(null)
    const rule = { tag: from.tags, tag_type: from.tag_type, client_id: from.mode === 'broadcast' ? subscriber : null }
    const query = { max_msgs: count, lock_seconds: lock, time_wait: 2, ...rule }
    const received = await api<Consumed[]>('GET', groupUrl(queue, from, '/messages'), { query, signal: leaving.signal })
    const lockMs = Number(lock) * 1000
    const fresh = received.map((one) => ({ ...one, group: from, lockMs, untilMs: Date.now() + lockMs }))
    setHeld((old) => [...fresh, ...old.filter((one) => one.untilMs > Date.now())])
    if (received.length === 0) setOutcome({ kind: 'empty' })
    if (from.tags_fixed === false) reload()
  })
  if (group === undefined) return <NoGroups queue={queue} />

  const onSettled = (message: Held, kind: Settlement | null) => {
    setHeld((old) => old.filter(({ handler }) => handler !== message.handler))
    setOutcome(kind && { kind, message })
    controls.current?.querySelector<HTMLElement>('[type=submit]')?.focus()
    reload()
  }
  const onRenewed = ({ handler }: Held) =>
    setHeld((old) => old.map((one) => (one.handler === handler ? { ...one, untilMs: Date.now() + one.lockMs } : one)))
  return (
    <>
      <Notice tone="warning" title="Receiving consumes">
        It takes messages away from the group's workers and counts an attempt. To look without consuming, use the tab
        Messages.
      </Notice>
      {group.tags_fixed === false && (
        <Notice tone="warning" title="The first receive fixes this group's labels">
          A receive from here names no labels, so {group.name} will refuse workers that ask for labels from then on. If
          yours do, start one of them first.
        </Notice>
      )}
      <div ref={controls}>
        <Form onSubmit={() => receive.run(group)}>
          <Toolbar>
            <GroupSelect {...{ groups, group }} note={(one) => ` (${formatNumber(one.available_messages)})`} />
            {group.mode === 'broadcast' && (
              <TextField label="Subscriber" required mono value={subscriber} onChange={setSubscriber} />
            )}
            <SelectField label="At most" options={COUNTS} value={count} onChange={setCount} />
            <SelectField label="Lock for" options={LOCKS} value={lock} onChange={setLock} />
            <Button type="submit" icon="download" busy={receive.isBusy}>
              Receive
            </Button>
          </Toolbar>
        </Form>
      </div>
      <ErrorNotice error={receive.error} />
      <div role="status">{outcome && <OutcomeNotice queue={queue} outcome={outcome} />}</div>
      {held.map((message) => (
        <HeldMessage
          key={message.handler}
          {...{ queue, message }}
          onSettled={(kind) => onSettled(message, kind)}
          onRenewed={() => onRenewed(message)}
        />
      ))}
      {held.length === 0 && outcome === null && (
        <EmptyState icon="message" title="You hold no messages">
          Receive one, then acknowledge it or let it fail.
        </EmptyState>
      )}
    </>
  )
}

const attemptText = ({ max_consume_count: limit }: Queue, { delivery_count: attempt }: Held): string =>
  limit === undefined ? `Attempt ${attempt}` : `Attempt ${attempt} of ${limit}`

function OutcomeNotice({ queue, outcome }: { queue: Queue; outcome: Outcome }) {
  if (outcome.kind === 'empty') {
    return <Notice>No message is available. The backlog may be empty or locked, or the group paused.</Notice>
  }
  const { kind, message } = outcome
  if (kind === 'success') return <Notice tone="success">The message is acknowledged.</Notice>
  if (kind === 'release') return <Notice>The message is available again, and has not used an attempt.</Notice>
  if (kind === 'postponed')
    return <Notice>The message comes again after its delay, and has not used an attempt.</Notice>
  const failed = `${attemptText(queue, message)} ${kind === 'reject' ? 'was rejected' : 'failed'}.`
  if (kind !== 'reject' && message.delivery_count < (queue.max_consume_count ?? Infinity)) {
    return (
      <Notice>
        {failed} The message can be received again{kind === 'later' && ' after its delay'}.
      </Notice>
    )
  }
  const { dead_letter_queue_id: id } = queue
  const show = (
    <LinkButton small href={id ? queueHref({ id }) : queueHref(queue, 'dead-letters', { group: message.group.name })}>
      Show dead letters
    </LinkButton>
  )
  return <Notice action={show}>{failed} The message is now a dead letter.</Notice>
}

interface HeldMessageProps {
  queue: Queue
  message: Held
  /** null: an expired message is dismissed. */
  onSettled(kind: Settlement | null): void
  onRenewed(): void
}

function HeldMessage({ queue, message, onSettled, onRenewed }: HeldMessageProps) {
  const [delay, setDelay] = useState('')
  const [reason, setReason] = useState('')
  const { handler, partition, message_offset: offset, group, untilMs } = message
  // The body in the response to a receive has been through JSON.parse, which rounds large numbers.
  const url = queueUrl(queue, path`/messages/${partition}/${offset}`)
  const content = useResource((signal) => api<Message>('GET', url, { signal }), [url])
  const settle = useAction(async (status: Exclude<Settlement, 'later' | 'postponed'> | 'renew') => {
    const delayMs = delay === '' ? undefined : parseDuration(delay)
    const isFailure = status === 'fail'
    const timing = (isFailure || status === 'release') && { delay_time: delayMs }
    const entry = { handler, status, reason: reason || undefined, ...timing }
    await api('POST', groupUrl(queue, group, '/ack'), { body: { message: [entry] } })
    if (status === 'renew') onRenewed()
    else if (status === 'release' && delayMs) onSettled('postponed')
    else onSettled(isFailure && (delayMs ?? queue.backoff?.initial_delay ?? 0) > 0 ? 'later' : status)
  })
  const isDelayValid = delay === '' || durationFault(delay, RETRY_DELAYS) === null
  const isExpired = useNow() >= untilMs
  const actions = isExpired ? (
    <>
      <Badge tone="warning">The lock has ended</Badge>
      <Button onClick={() => onSettled(null)}>Dismiss</Button>
    </>
  ) : (
    <>
      <Button icon="clock" disabled={settle.isBusy} onClick={() => settle.run('renew')}>
        Renew lock
      </Button>
      <Button
        title="Gives it back without using an attempt"
        disabled={settle.isBusy || !isDelayValid}
        onClick={() => settle.run('release')}
      >
        {delay === '' ? 'Release' : 'Postpone'}
      </Button>
      {queue.max_consume_count !== undefined && (
        <Button title="Makes it a dead letter at once" disabled={settle.isBusy} onClick={() => settle.run('reject')}>
          Reject
        </Button>
      )}
      <Button icon="close" disabled={settle.isBusy || !isDelayValid} onClick={() => settle.run('fail')}>
        Fail
      </Button>
      <Button icon="check" disabled={settle.isBusy} onClick={() => settle.run('success')}>
        Acknowledge
      </Button>
    </>
  )
  const description = (
    <>
      {attemptText(queue, message)} in the group {group.name}. The lock {isExpired ? 'ended' : 'ends'}{' '}
      <Time value={untilMs} relative />.
    </>
  )
  return (
    <Card title={`Offset ${offset} of partition ${partition}`} {...{ description, actions }}>
      <ErrorNotice error={settle.error} />
      <Loaded resource={content}>
        {({ labels, value }) => (
          <>
            {message.message.key !== undefined && (
              <Facts facts={[['Key', <span class="mono">{message.message.key}</span>]]} />
            )}
            {labels.length > 0 && <Labels labels={labels} />}
            {value && <PayloadBlock label="Body" payload={value} fileName={`${queue.name}-${partition}-${offset}`} />}
          </>
        )}
      </Loaded>
      {!isExpired && (
        <Disclosure summary="Delay and reason">
          <Columns>
            <DurationField
              label="Retry after"
              range={RETRY_DELAYS}
              hint="Such as 30s or 5m, up to 7d; for Fail or Postpone"
              placeholder={queue.backoff === undefined ? 'At once' : "The queue's back-off"}
              value={delay}
              onChange={setDelay}
            />
            <TextField label="Reason" hint="A dead letter shows it" value={reason} onChange={setReason} />
          </Columns>
        </Disclosure>
      )}
    </Card>
  )
}
