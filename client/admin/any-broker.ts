// Makes an operator's call that any broker of the cluster can serve.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Fields } from '../../protocol/field.ts'
import type { OperatorCall } from '../../protocol/messages/cluster/operator-call.ts'
import type { Infer, Message } from '../../protocol/schema.ts'
import { asClientError, ClientError } from '../errors.ts'
import type { KafkaClient, RequestOptions } from '../kafka-client.ts'
import { liveBrokerIds } from './cluster.ts'
import { operatorCall } from './operator-call.ts'

const PROBE = { timeoutMs: 5000 }

/** Skips the brokers that do not respond or lack the call. A request that may have taken effect is not repeated. */
export async function callAnyBroker<Request extends Fields, Result extends Fields>(
  client: KafkaClient,
  call: OperatorCall<Request, Result>,
  request: Infer<Message<Request>>,
  options: RequestOptions,
): Promise<Infer<Message<Result>>> {
  const brokerIds = await liveBrokerIds(client)
  let failure = new ClientError(ErrorCode.BROKER_NOT_AVAILABLE, 'the cluster has no running broker')
  for (const brokerId of brokerIds) {
    if (brokerId !== brokerIds.at(-1) && !(await responds(client, brokerId))) continue
    const response = await operatorCall(client, brokerId, call, request, options).catch(asClientError)
    if (!(response instanceof ClientError)) return response
    failure = response
    if (failure.kind !== 'unsupported') break
  }
  // The operator has not chosen the broker, so its id would only mislead.
  const message = failure.message.replace(/^broker \d+: (.*) \(\w+\)$/s, '$1')
  throw failure.kind === 'response' ? new ClientError(failure.errorCode, message) : failure
}

async function responds(client: KafkaClient, brokerId: number): Promise<boolean> {
  const request = { topics: [], allowAutoTopicCreation: false }
  return !((await client.toBroker(brokerId, 'Metadata', request, PROBE).catch(asClientError)) instanceof ClientError)
}
