// What `milena topics drop-damage t --partition 0` does.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { operatorCall } from '../../../client/admin/operator-call.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { DropDamage } from '../../../protocol/messages/cluster/recovery-calls.ts'
import type { Replicated } from './replicated.ts'

/** Resolves to the replica from which each damaged range of the leader was taken. */
export async function dropDamage(cluster: Replicated) {
  await loadOperatorCalls()
  const { leaderId } = await cluster.state()
  const client = new WireClient(cluster.clientHost, { bootstrap: [{ host: 'node1', port: 9092 }] })
  const call = (acceptedPlan: string | null) =>
    cluster.simulation.complete(operatorCall(client, leaderId, DropDamage, { topic: 't', partition: 0, acceptedPlan }))
  return (await call((await call(null)).plan)).ranges.map(({ sourceId }) => sourceId)
}
