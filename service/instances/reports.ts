// Asks the brokers of an instance for their reports (metrics/instance-report.ts).

import {
  type Body,
  FirstGroups,
  MeasureNode,
  type NodeMeasurement,
  type PrivateCall,
} from '../../broker/api/service-port.ts'
import { fromBrokers, liveBrokerIds } from '../../client/admin/cluster.ts'
import type { GroupListing } from '../../client/admin/groups.ts'
import { checked } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { compareText } from '../../client/partitions.ts'
import { COORDINATOR_ERRORS, COORDINATOR_LOAD_MS, Retries } from '../../client/retries.ts'
import type { Fields } from '../../protocol/field.ts'
import { GROUP_TYPES } from '../../protocol/group-types.ts'

/** Later groups are counted, and can be found by a part of their id. */
export const MAX_LISTED_GROUPS = 10_000
const CALL_TIMEOUT_MS = 10_000

async function call<Request extends Fields, Response extends Fields>(
  client: KafkaClient,
  brokerId: number,
  { name, request, response }: PrivateCall<Request, Response>,
  fields: Body<Request>,
): Promise<Body<Response>> {
  // A generic message has lost the link between its fields and its input type, hence the casts.
  const sent = { brokerProof: null, callName: name, callVersion: 0, body: request.encodeBytes(fields as never, 0) }
  const received = await client.toBroker(brokerId, 'MilenaCall', sent, { timeoutMs: CALL_TIMEOUT_MS })
  return response.decode(checked(received, `the report of broker ${brokerId}`).body, 0) as Body<Response>
}

export function measureBroker(client: KafkaClient, brokerId: number): Promise<NodeMeasurement> {
  return call(client, brokerId, MeasureNode, {})
}

export interface SomeGroups {
  /** By id. */
  readonly groups: readonly Omit<GroupListing, 'protocolType'>[]
  /** The number of groups that match and can be listed, including those beyond `count`. */
  readonly matchCount: number
  readonly totalCount: number
}

/** Without the groups of a broker that does not respond. Rejects if none does. */
export async function firstGroups(client: KafkaClient, count: number, containing = ''): Promise<SomeGroups> {
  const brokerIds = await liveBrokerIds(client)
  const { results, failures } = await fromBrokers(brokerIds, async (coordinator) => {
    const retries = new Retries(client.host, COORDINATOR_LOAD_MS)
    const ask = () => call(client, coordinator, FirstGroups, { containing, count })
    let response = await ask()
    while (COORDINATOR_ERRORS.includes(response.errorCode) && (await retries.wait())) response = await ask()
    return [{ ...checked(response, `the groups of broker ${coordinator}`), coordinator }]
  })
  if (failures.length > 0 && results.length === 0) throw failures[0]!.error
  const listed = results.flatMap(({ groups, coordinator }) =>
    groups.map(({ id, type, state }) => {
      return { id, type: GROUP_TYPES.find((one) => one === type) ?? 'classic', state, coordinator }
    }),
  )
  // Two brokers list a group while it moves between them.
  const groups = [...new Map(listed.map((group) => [group.id, group])).values()]
  const sumOf = (member: 'matchCount' | 'totalCount') =>
    results.reduce((sum, result) => sum + result[member], groups.length - listed.length)
  return {
    groups: groups.sort((a, b) => compareText(a.id, b.id)).slice(0, count),
    matchCount: sumOf('matchCount'),
    totalCount: sumOf('totalCount'),
  }
}
