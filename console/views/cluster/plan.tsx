// The preview of a rebalance, or of a drain if the URL names a broker, and its start.

import { useState } from 'preact/hooks'
import type { Plan, Result } from '../../../service/api/milena/cluster/schemas.ts'
import { api } from '../../core/api.ts'
import type { ViewProps } from '../../core/area.ts'
import { formatBytes, formatCount, formatNumber, formatSum } from '../../core/format.ts'
import { ApiError, messageOf } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { href, navigate } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { Stat, Stats } from '../../ui/display.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { moveColumns, REASSIGNMENTS, toastResult } from './cluster.tsx'

const MIB = 1024 * 1024
const DEFAULT_THROTTLE_MIB = '50'

type SizedMove = Plan['moves'][number]

export function PlanPage({ params: { id } }: ViewProps) {
  const goal = id === undefined ? { goal: 'rebalance' } : { goal: 'drain', broker_id: Number(id) }
  const plan = useResource((signal) => api<Plan>('GET', `${REASSIGNMENTS}/plan`, { query: goal, signal }), [id])
  const [isStarting, setStarting] = useState(false)
  const [throttle, setThrottle] = useState(DEFAULT_THROTTLE_MIB)
  const isRefused = plan.error instanceof ApiError && [400, 409].includes(plan.error.status)
  const title = id === undefined ? 'Rebalance' : `Drain broker ${id}`
  const start = async () => {
    const body = {
      ...goal,
      plan_id: plan.data?.plan_id,
      throttle: throttle === '' ? undefined : Math.round(Number(throttle) * MIB),
    }
    try {
      toastResult('Started to move', await api<Result>('POST', REASSIGNMENTS, { body }))
    } catch (error) {
      if (error instanceof ApiError && error.status === 409) plan.reload()
      throw error
    }
    navigate(href('/reassignments'))
  }
  const startButton = (
    <Button kind="primary" icon="play" onClick={() => setStarting(true)}>
      Start
    </Button>
  )
  const nothing = (
    <Card>
      <EmptyState icon="success" title="Nothing has to move">
        {id === undefined ? 'Replicas and preferred leaders are spread evenly.' : 'The broker has no replicas.'}
      </EmptyState>
    </Card>
  )
  return (
    <Page
      title={title}
      crumbs={[{ label: 'Reassignments', href: href('/reassignments') }]}
      description={
        id === undefined
          ? 'A preview. It spreads each partition over the zones, and evens out the numbers of replicas and leaders.'
          : 'A preview. It moves every replica to other brokers. New topics can still be placed on this one.'
      }
      actions={plan.data?.move_count ? startButton : null}
    >
      {isRefused ? (
        <Notice tone="warning" title="There is no plan">
          {messageOf(plan.error)}
        </Notice>
      ) : (
        <Loaded resource={plan}>{(data) => (data.move_count === 0 ? nothing : <Preview {...data} />)}</Loaded>
      )}
      {isStarting && (
        <ConfirmByName
          title={title}
          name={id === undefined ? 'rebalance' : `broker ${id}`}
          confirmLabel="Start moving"
          onConfirm={start}
          onClose={() => setStarting(false)}
        >
          <p>The partitions stay available. An old replica is deleted once its copy is in sync.</p>
          <TextField
            label="Throttle, MiB per second and broker"
            type="number"
            min={0.001}
            step="any"
            placeholder="No limit"
            hint="It must exceed what producers write to these partitions. The cluster removes it at the end."
            value={throttle}
            onChange={setThrottle}
          />
        </ConfirmByName>
      )}
    </Page>
  )
}

function Preview({ move_count, copy_bytes, bytes_complete, brokers, moves, queue_labels }: Plan) {
  const list = useList({ sort: 'topic' })
  const isCut = moves.length < move_count
  return (
    <>
      <Stats>
        <Stat label="Partitions that change" value={formatNumber(move_count)} />
        <Stat label="To copy" value={formatSum(copy_bytes, bytes_complete, formatBytes)} />
      </Stats>
      <Card title="Replicas by broker" flush>
        <Table
          label="Replicas by broker"
          rows={brokers}
          rowKey={({ id }) => id}
          columns={[
            { title: 'Broker', cell: ({ id }) => <a href={href(`/brokers/${id}`)}>Broker {id}</a> },
            { title: 'Now', kind: 'number', cell: (one) => formatNumber(one.replicas_before) },
            { title: 'Afterwards', kind: 'number', cell: (one) => formatNumber(one.replicas_after) },
          ]}
        />
      </Card>
      <Card title="Moves" description={isCut && `The first ${formatCount(moves.length, 'move')}`} flush>
        <Table<SizedMove>
          label="Moves"
          {...pageLocally(moves, list, ({ topic }) => topic, {
            topic: ({ topic }) => topic,
            size: (move) => move.copy_bytes,
          })}
          rowKey={({ topic, partition }) => `${topic}-${partition}`}
          columns={[
            ...moveColumns(queue_labels),
            { title: 'To copy', sort: 'size', kind: 'number', cell: (move) => formatBytes(move.copy_bytes) },
          ]}
        />
      </Card>
    </>
  )
}
