// Runs an operation on a cluster's mirrors. Any of its brokers can do that.

import { MIRROR_CALLS } from '../../protocol/messages/cluster/mirror-calls.ts'
import type { MirrorRequest, MirrorResults } from '../../protocol/mirrors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { callAnyBroker } from './any-broker.ts'

/** A check reads much of the source's metadata, and waits for each of its addresses that does not respond. */
const SOURCE_TIMEOUT_MS = 300_000

export async function callMirrors<Kind extends keyof MirrorResults>(
  client: KafkaClient,
  kind: Kind,
  request: MirrorRequest = {},
): Promise<MirrorResults[Kind]> {
  const options = request.settings === undefined ? {} : { timeoutMs: SOURCE_TIMEOUT_MS }
  const json = Buffer.from(JSON.stringify(request))
  return JSON.parse(new TextDecoder().decode((await callAnyBroker(client, MIRROR_CALLS[kind], { json }, options)).json))
}
