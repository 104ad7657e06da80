// One whole message, in a panel at the side.

import type { ComponentChildren } from 'preact'
import { headerIntegerOf } from '../../../client/payloads/conventions.ts'
import type { DecodedMessage, Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { path } from '../../core/http.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { Badge, Facts, Time } from '../../ui/display.tsx'
import { Row } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import type { Formats } from './formats.tsx'
import { bytesOf } from './payload.ts'
import { PayloadBlock, PayloadLine } from './payload-view.tsx'

const MAX_HEADERS = 200
const HEADER_LENGTH = 2000

export interface MessagePanelProps {
  /** As for MessageBrowser. */
  url: string
  name: string
  /** From `messageId`. */
  id: string
  formats?: Formats | undefined
  extra?(message: Message): ComponentChildren
  onResend?(message: DecodedMessage): void
  onClose(): void
}

export function MessagePanel({ url, name, id, formats, extra, onResend, onClose }: MessagePanelProps) {
  const [partition = '', offset = ''] = id.split(':')
  const load = (signal: AbortSignal) =>
    api<DecodedMessage>('GET', url + path`/${partition}/${offset}`, { query: { ...formats }, signal })
  const message = useResource(load, [id, formats])
  const { data } = message
  const footer = onResend && data && (
    <Button icon="edit" onClick={() => onResend(data)}>
      Edit and resend
    </Button>
  )
  return (
    <Dialog title={`Offset ${offset} of partition ${partition}`} size="side" footer={footer} onClose={onClose}>
      <Loaded resource={message}>
        {(loaded) => (
          <>
            <Content message={loaded} fileName={`${name}-${partition}-${offset}`} />
            {extra?.(loaded)}
          </>
        )}
      </Loaded>
    </Dialog>
  )
}

export const Labels = ({ labels }: { labels: readonly string[] }) => (
  <Row>
    {[...new Set(labels)].slice(0, MAX_HEADERS).map((label) => (
      <Badge key={label}>{label}</Badge>
    ))}
  </Row>
)

function Content({ message, fileName }: { message: DecodedMessage; fileName: string }) {
  const { key, value, headers, labels, timestamp } = message
  return (
    <>
      <Facts
        facts={[
          ['Time', <Time value={timestamp < 0 ? null : timestamp} millis />],
          labels.length > 0 && ['Labels', <Labels labels={labels} />],
          key === null && ['Key', <span class="muted">null</span>],
          value === null && ['Value', <span class="muted">null (a tombstone)</span>],
        ]}
      />
      {key && <PayloadBlock label="Key" payload={key} decoded={message.key_decoded} fileName={`${fileName}.key`} />}
      {value && (
        <PayloadBlock label="Value" payload={value} decoded={message.value_decoded} fileName={`${fileName}.value`} />
      )}
      {headers.length > 0 && (
        <Table
          label="Headers"
          rows={[...headers.slice(0, MAX_HEADERS).entries()]}
          rowKey={([index]) => index}
          columns={[
            { title: 'Header', cell: ([, { name }]) => <span class="mono">{name.slice(0, HEADER_LENGTH)}</span> },
            { title: 'Value', cell: ([, header]) => <HeaderValue {...header} /> },
          ]}
          footer={headers.length > MAX_HEADERS && `The first ${MAX_HEADERS} of ${headers.length}; an export has all.`}
        />
      )}
    </>
  )
}

function HeaderValue({ name, value }: Message['headers'][number]) {
  const integer = value && headerIntegerOf(name, bytesOf(value))
  if (integer === null) return <PayloadLine payload={value} length={HEADER_LENGTH} />
  return (
    <>
      <span class="mono">{String(integer)}</span>{' '}
      {name.endsWith('timestamp') && new Date(Number(integer)).getTime() > 0 && (
        <span class="muted">
          <Time value={Number(integer)} millis />
        </span>
      )}
    </>
  )
}
