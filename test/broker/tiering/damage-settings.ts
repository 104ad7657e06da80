// What the tests of damaged tiered partitions share.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { MIN_PATIENCE_MS } from '../../../broker/tiering/damage.ts'
import { operatorCall } from '../../../client/admin/operator-call.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { DropDamage } from '../../../protocol/messages/cluster/recovery-calls.ts'
import { EAGER, type TieredCluster, TOPIC } from './harness.ts'

await loadOperatorCalls()

export const HELD = { 'remote.log.copy.disable': 'true', 'retention.ms': '-1', 'segment.ms': '1000' }
export const RELEASED = { ...EAGER, 'remote.log.copy.disable': 'false' }
export const WAIT_MS = MIN_PATIENCE_MS + 30_000
export const PROPERTIES = {
  'milena.remote.damage.wait.ms': String(WAIT_MS),
  'remote.log.manager.task.retry.backoff.max.ms': '4000',
  'transaction.max.timeout.ms': '1000',
  'transaction.partition.verification.enable': 'false',
  // Fewer idle requests make the minutes of waiting cheap.
  'log.retention.check.interval.ms': '4000',
  'replica.fetch.wait.max.ms': '4000',
  'broker.heartbeat.interval.ms': '4000',
  'broker.session.timeout.ms': '12000',
  'remote.log.manager.task.interval.ms': '4000',
}
export const fileAt = (offset: number, suffix = 'log') =>
  `/data/${TOPIC}-0/${String(offset).padStart(20, '0')}.${suffix}`

/** What raises `milena_remote_failing` at the leader; empty if nothing does. */
export function problemOf({ nodes, leaderId }: TieredCluster): string {
  return leaderId < 0 ? '' : ([...nodes.services(leaderId).tiering!.partitions()][0]?.problem ?? '')
}

export function asOperator<T>({ nodes: { simulation } }: TieredCluster, act: (client: WireClient) => Promise<T>) {
  const client = new WireClient(simulation.node('operator').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  return simulation.complete(act(client).finally(() => client.close()))
}

/** As `milena topics drop-damage`. Resolves to the ranges of offsets that are lost. */
export function dropDamage(cluster: TieredCluster) {
  return asOperator(cluster, async (client) => {
    const call = (acceptedPlan: string | null) =>
      operatorCall(client, cluster.leaderId, DropDamage, { topic: TOPIC, partition: 0, acceptedPlan })
    return (await call((await call(null)).plan)).ranges.map(({ offset, nextOffset }) => [offset, nextOffset])
  })
}
