// The messages of a topic: the browser, and the page's buttons that send and import.

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { DecodedMessage } from '../../../service/api/milena/messages/schemas.ts'
import type { TopicDetails } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { formatDuration } from '../../core/format.ts'
import { queryParam } from '../../core/location.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { EmptyState } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { MessageBrowser } from '../messages/browser.tsx'
import { waitMsOf } from '../messages/delay-fields.tsx'
import { ImportDialog } from '../messages/import-dialog.tsx'
import { type OutgoingMessage, SendDialog } from '../messages/send-dialog.tsx'
import { topicUrl } from './topic.ts'

/** Only `version` is there if the user cannot write to the topic. */
export interface Writing {
  /** Changes when the browser should load the messages again. */
  readonly version: number
  readonly buttons?: ComponentChildren
  readonly dialog?: ComponentChildren
  openSend?(original?: DecodedMessage): void
}

export function useWriting(topic: TopicDetails | undefined, onChange: () => void): Writing {
  const [sending, setSending] = useState<{ original?: DecodedMessage } | null>(null)
  const [isImporting, setImporting] = useState(false)
  const [version, setVersion] = useState(0)
  if (topic?.kind !== 'topic' || topic.is_protected || !canInCluster('user')) return { version }

  const url = `${topicUrl(topic.name)}/messages`
  const refresh = () => {
    if (queryParam('live') === '') setVersion((old) => old + 1)
    onChange()
  }
  const send = async (body: OutgoingMessage) => {
    const { partition, offset } = await api<{ partition: number; offset: string }>('POST', url, { body })
    const waitMs = waitMsOf(body.delay_time)
    const due = waitMs > 0 && `The message is due in ${formatDuration(waitMs)}`
    toast(due || `Sent to partition ${partition}, offset ${offset}`)
    refresh()
  }
  const buttons = (
    <>
      <Button icon="upload" onClick={() => setImporting(true)}>
        Import
      </Button>
      <Button kind="primary" icon="send" onClick={() => setSending({})}>
        Send message
      </Button>
    </>
  )
  const dialog = (
    <>
      {sending && (
        <SendDialog
          topic={topic.name}
          url={url}
          partitionCount={topic.partition_count}
          noDelayReason={topic.delay_enabled ? null : 'Needs the config milena.delay.enable'}
          original={sending.original}
          onSend={send}
          onClose={() => setSending(null)}
        />
      )}
      {isImporting && (
        <ImportDialog url={`${url}/import`} target={topic.name} onSent={refresh} onClose={() => setImporting(false)} />
      )}
    </>
  )
  return { version, buttons, dialog, openSend: (original) => setSending({ original }) }
}

export function TopicMessages({ topic, writing: { version, openSend } }: { topic: TopicDetails; writing: Writing }) {
  const [refreshCount, setRefreshCount] = useState(0)
  const first = openSend && <Button onClick={() => openSend()}>Send the first message</Button>
  const empty = (
    <EmptyState icon="message" title="No messages yet" action={first}>
      Press Live to see them as they arrive.
    </EmptyState>
  )
  return (
    <MessageBrowser
      url={`${topicUrl(topic.name)}/messages`}
      hasFormats
      name={topic.name}
      partitionCount={topic.partition_count}
      version={version + refreshCount}
      actions={<Button icon="refresh" label="Refresh" onClick={() => setRefreshCount(refreshCount + 1)} />}
      empty={empty}
      onResend={openSend}
    />
  )
}
