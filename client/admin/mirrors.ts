// Runs an operation on a cluster's mirrors. Any of its brokers can do that.

import { MIRROR_CALLS } from '../../protocol/messages/cluster/mirror-calls.ts'
import type { MirrorRequest, MirrorResults } from '../../protocol/mirrors.ts'
import { invalidArgument } from '../errors.ts'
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

/**
 * Begins a promotion that also copies the groups with the ids in `moreGroups`.
 */
export async function promoteMirror(
  client: KafkaClient,
  request: MirrorRequest & { readonly name: string },
  moreGroups: readonly string[] = [],
) {
  if (moreGroups.length > 0) {
    if (request.force) throw invalidArgument('a forced promotion copies no further groups')
    await callMirrors(client, 'update', { name: request.name, settings: { moreGroups } })
  }
  return await callMirrors(client, 'promote', request)
}
