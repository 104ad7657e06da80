// Browses, searches, tails and exports the messages of a topic or a queue. It consumes nothing.

import type { ComponentChildren } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import type { DecodedMessage, Message } from '../../../service/api/milena/messages/schemas.ts'
import { formatBytes } from '../../core/format.ts'
import { messageOf } from '../../core/http.ts'
import { here, href, navigate, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { Time } from '../../ui/display.tsx'
import { Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loading, Notice, OutOfDate } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { ExportDialog } from './export-dialog.tsx'
import { FormatFields, FormatNotices, useFormats } from './formats.tsx'
import { messageId } from './message.ts'
import { Labels, MessagePanel } from './message-panel.tsx'
import { lineOf } from './payload.ts'
import { PayloadLine } from './payload-view.tsx'
import { MoreButton, ScanStatus } from './scan-status.tsx'
import { Scanner, type ScanState } from './scanner.ts'
import { SearchForm } from './search-form.tsx'
import { clearSelection, isNarrowed, scanRequestOf, selectionInUrl } from './selection.ts'
import { shortKeys } from './short-keys.ts'

const KEY_LENGTH = 512

export interface MessageBrowserProps<Shown extends DecodedMessage> {
  /** The browser calls POST `url/search`, POST `url/export` and GET `url/{partition}/{offset}`. */
  url: string
  /** More members for the requests that search and export. */
  scope?: object
  /** Whether the routes take `key_format` and `value_format`, so that the user can choose them. */
  hasFormats?: boolean
  /** For the names of files. */
  name: string
  partitionCount: number
  /** A change loads the messages again, as after a send. */
  version?: unknown
  /** For a source whose messages can leave or change, such as a backlog: the rows are loaded again so often. */
  pollMs?: number
  /** Shown when there is no message at all. */
  empty: ComponentChildren
  /** More buttons for the toolbar. */
  actions?: ComponentChildren
  /** More columns, before the value. */
  columns?: readonly Column<Shown>[]
  /** A column in place of the partition and the offset. */
  idColumn?: Column<Shown>
  /** In place of all the usual columns. One of them must link to `linkTo`. */
  ownColumns?: readonly Column<Shown>[]
  /** Check boxes; the keys are from `messageId`. */
  selection?: { readonly keys: ReadonlySet<string>; onChange(keys: Set<string>): void }
  /** More content for the panel of a message. */
  extra?(message: Message): ComponentChildren
  onResend?(message: DecodedMessage): void
}

export function MessageBrowser<Shown extends DecodedMessage = DecodedMessage>(props: MessageBrowserProps<Shown>) {
  const { url, name, partitionCount, version, pollMs, extra, onResend } = props
  const isPolled = pollMs !== undefined
  const selection = selectionInUrl()
  const choice = useFormats(url)
  const formats = props.hasFormats ? choice.formats : undefined
  const request = { ...scanRequestOf(selection), ...formats, ...props.scope }
  const canFollow = !isPolled && request.order === 'newest' && selection.offset === '' && selection.time === ''
  const isLive = canFollow && queryParam('live') !== ''
  const scanner = useMemo(
    () => new Scanner<Shown>(`${url}/search`, request),
    [url, JSON.stringify(request), isPolled || version],
  )
  useEffect(() => {
    if (isLive) void scanner.follow()
    else if (scanner.state.peek().activity === 'scanning') void scanner.more()
    return () => scanner.stop()
  }, [scanner, isLive])
  const refresh = async (signal: AbortSignal) =>
    isPolled && scanner.refresh(Boolean(props.selection?.keys.size), signal)
  const refreshed = useResource(refresh, [scanner, version], { pollMs })
  const [isExporting, setExporting] = useState(false)
  const state = scanner.state.value
  const opened = queryParam('message')
  const close = () => setQuery({ message: null })
  const resend = (message: DecodedMessage) => {
    close()
    onResend?.(message)
  }

  const toggleLive = () => setQuery(isLive ? { live: null } : { live: 1, order: null, offset: null, time: null })
  const actions = (
    <>
      {!isPolled && (
        <Button icon={isLive ? 'pause' : 'play'} onClick={toggleLive}>
          {isLive ? 'Pause' : 'Live'}
        </Button>
      )}
      <Button icon="download" onClick={() => setExporting(true)}>
        Export
      </Button>
      {props.actions}
    </>
  )
  const retry = (
    <Button small onClick={() => (isLive ? scanner.follow() : scanner.more())}>
      Try again
    </Button>
  )
  return (
    <>
      <SearchForm selection={selection} partitionCount={partitionCount} actions={actions} />
      {state.error ? (
        <Notice tone="danger" action={retry}>
          {messageOf(state.error)}
        </Notice>
      ) : (
        <OutOfDate resource={refreshed} />
      )}
      <Toolbar end={formats && <FormatFields {...choice} />}>
        {!state.error && <ScanStatus scanner={scanner} isSearch={Object.keys(request.filter).length > 0} />}
      </Toolbar>
      {formats && <FormatNotices {...choice} rows={state.rows} />}
      <Table<Shown>
        label="Messages"
        rows={state.rows}
        rowKey={messageId}
        selection={props.selection}
        onOpen={(message) => navigate(linkTo(message))}
        columns={props.ownColumns ?? columnsOf(state.rows, props)}
        empty={<NoMessages state={state} isNarrowed={isNarrowed(selection)} empty={props.empty} />}
        footer={state.hasMore && state.rows.length > 0 && !isLive && <MoreButton scanner={scanner} />}
      />
      {opened !== '' && (
        <MessagePanel {...{ url, name, formats, extra }} id={opened} onResend={onResend && resend} onClose={close} />
      )}
      {isExporting && (
        <ExportDialog
          {...{ name, request }}
          url={`${url}/export`}
          isNarrowed={isNarrowed(selection)}
          onClose={() => setExporting(false)}
        />
      )}
    </>
  )
}

export function linkTo(message: Message): string {
  const { path, query } = here.value
  return href(path, { ...Object.fromEntries(query), message: messageId(message) })
}

function columnsOf<Shown extends DecodedMessage>(
  rows: readonly Shown[],
  { partitionCount, idColumn, columns: more = [] }: MessageBrowserProps<Shown>,
): (Column<Shown> | false)[] {
  const keys = shortKeys(rows.flatMap(({ key, key_decoded }) => (key ? lineOf(key, key_decoded, KEY_LENGTH).text : [])))
  return [
    {
      title: 'Time',
      kind: 'narrow',
      cell: ({ timestamp }) => <Time value={timestamp < 0 ? null : timestamp} millis />,
    },
    !idColumn && partitionCount > 1 && { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
    idColumn ?? { title: 'Offset', kind: 'number', cell: ({ offset }) => offset },
    { title: 'Size', kind: 'number', cell: ({ value }) => formatBytes(value?.size) },
    rows.some(({ key }) => key !== null) && {
      title: 'Key',
      kind: 'shrinks',
      length: Math.max(0, ...Array.from(keys.values(), (key) => key.length)) + 'hex '.length,
      cell: ({ key, key_decoded }) => (
        <PayloadLine payload={key} decoded={key_decoded} length={KEY_LENGTH} shorten={(line) => keys.get(line)} />
      ),
    },
    ...more,
    {
      title: 'Value',
      kind: 'fill',
      cell: (message) => (
        <a href={linkTo(message)} title="Open the message">
          <span class="visually-hidden">Open {messageId(message)} </span>
          <PayloadLine payload={message.value} decoded={message.value_decoded} length={200} />
        </a>
      ),
    },
    rows.some(({ labels }) => labels.length > 0) && {
      title: 'Labels',
      kind: 'narrow',
      cell: ({ labels }) =>
        labels.length > 0 && <Labels labels={labels.slice(0, 3).map((label) => label.slice(0, 24))} />,
    },
  ]
}

function NoMessages(props: { state: ScanState<Message>; isNarrowed: boolean; empty: ComponentChildren }) {
  const { activity, hasMore, error } = props.state
  if (activity === 'scanning') return <Loading />
  if (error) return null
  if (activity === 'live') return <EmptyState icon="message" title="Waiting for messages" />
  if (hasMore) return <EmptyState icon="search" title="No match so far" />
  if (!props.isNarrowed) return <>{props.empty}</>
  return (
    <EmptyState
      icon="search"
      title="No message matches"
      action={<Button onClick={clearSelection}>Clear the search</Button>}
    />
  )
}
