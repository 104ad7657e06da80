// The reassignments in progress, whoever started them.

import { useState } from 'preact/hooks'
import type { Reassignment, Result } from '../../../service/api/milena/cluster/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatNumber, formatSum } from '../../core/format.ts'
import { useList } from '../../core/list.ts'
import { href } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { ConfirmByName } from '../../ui/dialog.tsx'
import { Progress, Stat, Stats } from '../../ui/display.tsx'
import { Page } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import type { Labels } from '../topics/queue-resources.tsx'
import { type Move, moveColumns, REASSIGNMENTS, toastResult } from './cluster.tsx'

const POLL_MS = 2000

interface Ongoing {
  readonly queue_labels?: Labels
  readonly total: number
  readonly reassignments: readonly Reassignment[]
  readonly remaining_bytes: number
  readonly bytes_complete: boolean
  readonly throttle: number | null
}

const nameOf = ({ topic, partition }: Move) => `${topic}-${partition}`

export function Reassignments() {
  const list = useList({ sort: 'topic' })
  const ongoing = useResource(
    (signal) => api<Ongoing>('GET', REASSIGNMENTS, { query: list.query, signal }),
    [list.key],
    { pollMs: POLL_MS },
  )
  const [cancelled, setCancelled] = useState<Move | 'all' | null>(null)
  const cancel = async (chosen: Move | 'all') => {
    const body =
      chosen === 'all' ? { all: true } : { partitions: [{ topic: chosen.topic, partition: chosen.partition }] }
    toastResult('Cancelled the move of', await api<Result>('POST', `${REASSIGNMENTS}/cancel`, { body }))
    ongoing.reload()
  }
  const progress = (one: Reassignment) => (
    <Progress
      label={`Progress of ${nameOf(one)}`}
      value={one.total_bytes ? one.copied_bytes / one.total_bytes : undefined}
    >
      {formatBytes(one.copied_bytes)} of {formatBytes(one.total_bytes)}
    </Progress>
  )
  const cancelButton = (move: Move) => (
    <Button kind="ghost" small icon="close" label={`Cancel ${nameOf(move)}`} onClick={() => setCancelled(move)} />
  )
  const cancelAll = (
    <Button kind="danger" onClick={() => setCancelled('all')}>
      Cancel all
    </Button>
  )
  const rebalance = (
    <LinkButton kind="primary" icon="move" href={href('/reassignments/rebalance')}>
      Plan a rebalance
    </LinkButton>
  )
  return (
    <Page
      title="Reassignments"
      description="Replicas that are moving between brokers. They go on when this page is closed."
      actions={ongoing.data?.total ? cancelAll : null}
    >
      <Loaded resource={ongoing}>
        {({ total, reassignments, remaining_bytes, bytes_complete, throttle }) => (
          <>
            {total > 0 && (
              <Stats>
                <Stat label="Partitions left" value={formatNumber(total)} />
                <Stat label="Left to copy" value={formatSum(remaining_bytes, bytes_complete, formatBytes)} />
                {throttle !== null && (
                  <Stat label="Throttle" value={`${formatBytes(throttle)}/s`} hint="Removed when the last move ends" />
                )}
              </Stats>
            )}
            <Table<Reassignment>
              label="Reassignments"
              rows={reassignments}
              rowKey={nameOf}
              list={list}
              total={total}
              empty={
                <EmptyState icon="move" title="No replica is moving" action={rebalance}>
                  Rebalance after adding a broker. To empty one, choose Drain on <a href={href('/brokers')}>its page</a>
                  . Both show their plan first.
                </EmptyState>
              }
              columns={[
                ...moveColumns(ongoing.data?.queue_labels),
                { title: 'Progress', sort: 'total_bytes', cell: progress },
                { title: 'Actions', kind: 'actions', cell: cancelButton },
              ]}
            />
          </>
        )}
      </Loaded>
      {cancelled && (
        <ConfirmByName
          title={cancelled === 'all' ? 'Cancel all reassignments' : 'Cancel the reassignment'}
          name={cancelled === 'all' ? 'all' : nameOf(cancelled)}
          confirmLabel="Stop moving"
          onConfirm={() => cancel(cancelled)}
          onClose={() => setCancelled(null)}
        >
          <p>Each partition keeps its old replicas, and the unfinished copies are deleted. Finished moves stay.</p>
        </ConfirmByName>
      )}
    </Page>
  )
}
