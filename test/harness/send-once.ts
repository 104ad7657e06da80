// One request to one node of a simulated cluster, on a connection of its own.

import { NetworkError } from '../../host/network.ts'
import type { ApiName, RequestInputOf } from '../../protocol/apis.ts'
import type { SimulatedCluster } from './cluster.ts'
import { WireClient } from './wire-client.ts'

const LIMIT_MS = 15_000

/** Resolves to null if the node does not respond. The caller runs the simulation. */
export async function sendOnce<Name extends ApiName>(
  cluster: SimulatedCluster,
  id: number,
  name: Name,
  version: number,
  request: RequestInputOf<Name>,
  clientId = 'checker',
) {
  const { network, timers } = cluster.clientHost
  try {
    const client = new WireClient(await network.connect({ host: cluster.machine(id), port: 9092 }), clientId)
    const timer = timers.after(LIMIT_MS, () => client.close())
    const response = await client.send(name, version, request)
    timer.cancel()
    client.close()
    return response
  } catch (error) {
    if (error instanceof NetworkError) return null
    throw error
  }
}
