// The messages that are not due yet, on a time line and as a list.

import type { DueTimes } from '../../../service/api/dms/queues/inspect.ts'
import { api } from '../../core/api.ts'
import { formatCount, formatDuration } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Chart } from '../../ui/chart.tsx'
import { Time } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { MessageBrowser } from '../messages/browser.tsx'
import { CancelButton } from './cancel.tsx'
import { ID_COLUMN } from './job.tsx'
import { POLL_MS, partitionCountOf, type QueueMessage, type QueueProps, queueUrl } from './queue.ts'

const MINUTE_MS = 60_000
const MIN_BARS = 30
const MAX_BARS = 200

type DelayedMessage = QueueMessage & { readonly due: number }

const COLUMNS: readonly Column<DelayedMessage>[] = [
  { title: 'Due', kind: 'narrow', cell: ({ due }) => <Time value={due} relative /> },
]

export function Delayed({ queue, version }: QueueProps & { version: number }) {
  const url = queueUrl(queue, '/delayed')
  const counts = useResource((signal) => api<DueTimes>('GET', url, { signal }), [url, version], { pollMs: POLL_MS })
  const empty = (
    <EmptyState icon="clock" title="No delayed messages">
      A message that is sent with a delay waits here, for up to a year, and enters the queue when it is due.
    </EmptyState>
  )
  return (
    <Loaded resource={counts}>
      {(data) => (
        <>
          {!data.exact && <Notice tone="warning">A partition cannot be counted at present; there may be more.</Notice>}
          {data.count === 0 ? empty : <TimeLine counts={data} />}
          {data.count > 0 && canInProject('user') && (
            <MessageBrowser<DelayedMessage>
              url={url}
              name={`${queue.name}-delayed`}
              partitionCount={partitionCountOf(queue)}
              {...{ version, empty }}
              pollMs={POLL_MS}
              idColumn={ID_COLUMN}
              columns={COLUMNS}
              extra={(message) => <CancelButton {...{ queue, message }} />}
            />
          )}
        </>
      )}
    </Loaded>
  )
}

function TimeLine({ counts: { count, bucket_minutes: minutes, buckets } }: { counts: DueTimes }) {
  const stepMs = minutes * MINUTE_MS
  const lastMs = buckets.at(-1)?.start ?? 0
  const nowMs = Math.floor(Date.now() / stepMs) * stepMs
  // The bound holds even if this browser's clock is far from the broker's.
  const firstMs = Math.max(Math.min(nowMs, buckets[0]?.start ?? nowMs), lastMs - MAX_BARS * stepMs)
  const length = Math.max(MIN_BARS, (lastMs - firstMs) / stepMs + 1)
  const times = Array.from({ length }, (_, index) => firstMs + index * stepMs)
  const byStart = new Map(buckets.map((bucket) => [bucket.start, bucket.count]))
  const description = `${formatCount(count, 'message')}, in steps of ${formatDuration(stepMs)}`
  return (
    <Card title="When they are due" description={description}>
      <Chart
        label="Delayed messages by due time"
        bars
        times={times}
        series={[{ label: 'Due', values: times.map((time) => byStart.get(time) ?? 0) }]}
      />
    </Card>
  )
}
