// Runs an operation on a cluster's mirrors. Any of its brokers can do that.

import { MIRROR_CALLS } from '../../protocol/messages/cluster/mirror-calls.ts'
import type { MirrorRequest, MirrorResults } from '../../protocol/mirrors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { liveBrokerIds } from './cluster.ts'
import { recoveryCall } from './recovery-call.ts'

/** A check reads much of the source's metadata, and waits for each of its addresses that does not respond. */
const SOURCE_TIMEOUT_MS = 300_000

export async function callMirrors<Kind extends keyof MirrorResults>(
  client: KafkaClient,
  kind: Kind,
  request: MirrorRequest = {},
): Promise<MirrorResults[Kind]> {
  const [brokerId = -1] = await liveBrokerIds(client)
  const options = request.settings === undefined ? {} : { timeoutMs: SOURCE_TIMEOUT_MS }
  const json = Buffer.from(JSON.stringify(request))
  const response = await recoveryCall(client, brokerId, MIRROR_CALLS[kind], { json }, options)
  return JSON.parse(new TextDecoder().decode(response.json))
}
