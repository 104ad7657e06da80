// Runs an operation on a cluster's mirrors. Any of its brokers can do that.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { MIRROR_CALLS } from '../../protocol/messages/cluster/mirror-calls.ts'
import type { MirrorRequest, MirrorResults } from '../../protocol/mirrors.ts'
import { asClientError, ClientError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { liveBrokerIds } from './cluster.ts'
import { operatorCall } from './operator-call.ts'

/** A check reads much of the source's metadata, and waits for each of its addresses that does not respond. */
const SOURCE_TIMEOUT_MS = 300_000
const PROBE = { timeoutMs: 5000 }

/** Skips the brokers that do not respond or know no mirrors. A request that may have taken effect is not repeated. */
export async function callMirrors<Kind extends keyof MirrorResults>(
  client: KafkaClient,
  kind: Kind,
  request: MirrorRequest = {},
): Promise<MirrorResults[Kind]> {
  const options = request.settings === undefined ? {} : { timeoutMs: SOURCE_TIMEOUT_MS }
  const json = Buffer.from(JSON.stringify(request))
  const brokerIds = await liveBrokerIds(client)
  let failure = new ClientError(ErrorCode.BROKER_NOT_AVAILABLE, 'the cluster has no running broker')
  for (const brokerId of brokerIds) {
    if (brokerId !== brokerIds.at(-1) && !(await responds(client, brokerId))) continue
    const response = await operatorCall(client, brokerId, MIRROR_CALLS[kind], { json }, options).catch(asClientError)
    if (!(response instanceof ClientError)) return JSON.parse(new TextDecoder().decode(response.json))
    failure = response
    if (failure.kind !== 'unsupported') break
  }
  // The operator has not chosen the broker, and could take it for one of the source's.
  const message = failure.message.replace(/^broker \d+: (.*) \(\w+\)$/s, '$1')
  throw failure.kind === 'response' ? new ClientError(failure.errorCode, message) : failure
}

async function responds(client: KafkaClient, brokerId: number): Promise<boolean> {
  const request = { topics: [], allowAutoTopicCreation: false }
  return !((await client.toBroker(brokerId, 'Metadata', request, PROBE).catch(asClientError)) instanceof ClientError)
}
