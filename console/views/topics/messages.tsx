// The messages of a topic: the browser, with sending and importing.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { formatDuration } from '../../core/format.ts'
import { queryParam } from '../../core/location.ts'
import { Button } from '../../ui/button.tsx'
import { EmptyState } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { MessageBrowser } from '../messages/browser.tsx'
import { ImportDialog } from '../messages/import-dialog.tsx'
import type { Message } from '../messages/message.ts'
import { type OutgoingMessage, SendDialog } from '../messages/send-dialog.tsx'
import { type TopicDetails, topicUrl } from './topic.ts'

export function TopicMessages({ topic, onChange }: { topic: TopicDetails; onChange(): void }) {
  const { name, partition_count: partitionCount } = topic
  const url = `${topicUrl(name)}/messages`
  const [sending, setSending] = useState<{ original?: Message } | null>(null)
  const [isImporting, setImporting] = useState(false)
  const [version, setVersion] = useState(0)
  const canSend = topic.kind === 'topic'

  const refresh = () => {
    if (queryParam('live') === '') setVersion((old) => old + 1)
    onChange()
  }
  const send = async (body: OutgoingMessage) => {
    const { partition, offset } = await api<{ partition: number; offset: string }>('POST', url, { body })
    const due = body.delay_ms && `The message is due in ${formatDuration(body.delay_ms)}`
    toast(due || `Sent to partition ${partition}, offset ${offset}`)
    refresh()
  }
  const actions = canSend && (
    <>
      <Button icon="upload" onClick={() => setImporting(true)}>
        Import
      </Button>
      <Button kind="primary" icon="send" onClick={() => setSending({})}>
        Send message
      </Button>
    </>
  )
  const first = canSend && <Button onClick={() => setSending({})}>Send the first message</Button>
  const empty = (
    <EmptyState icon="message" title="No messages yet" action={first}>
      Press Live to see them as they arrive.
    </EmptyState>
  )
  return (
    <>
      <MessageBrowser
        {...{ url, name, partitionCount, version, actions, empty }}
        onResend={canSend ? (original) => setSending({ original }) : undefined}
      />
      {sending && (
        <SendDialog
          target={name}
          partitionCount={partitionCount}
          noDelayReason={topic.delay_enabled ? null : 'Needs the config milena.delay.enable'}
          original={sending.original}
          onSend={send}
          onClose={() => setSending(null)}
        />
      )}
      {isImporting && (
        <ImportDialog url={`${url}/import`} target={name} onSent={refresh} onClose={() => setImporting(false)} />
      )}
    </>
  )
}
