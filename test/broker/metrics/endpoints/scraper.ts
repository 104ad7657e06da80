// An HTTP client for a simulated broker.

import { STATUS_CODES } from 'node:http'
import type { HttpResponse } from '../../../../host/http.ts'
import type { SimulatedBroker } from '../../../harness/broker.ts'

export const HTTP_PORT = 9644

export function request(world: SimulatedBroker, method: string, target: string): Promise<HttpResponse> {
  return world.simulation.complete(world.node.http.request(HTTP_PORT, method, target))
}

/** The response as `curl --include` prints it. */
export async function get(world: SimulatedBroker, target: string): Promise<string> {
  const { status, headers, body } = await request(world, 'GET', target)
  const head = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${head.join('')}\r\n${Buffer.concat(body)}`
}
