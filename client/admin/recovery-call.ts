// Makes a call of protocol/messages/cluster/recovery-calls.ts, and recognizes the brokers that lack it.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Fields } from '../../protocol/field.ts'
import { type RecoveryCall, RecoveryReply } from '../../protocol/messages/cluster/recovery-calls.ts'
import type { Infer, Message } from '../../protocol/schema.ts'
import { asClientError, ClientError, checked } from '../errors.ts'
import type { KafkaClient, RequestOptions } from '../kafka-client.ts'

/** Rejects with a ClientError of the kind `unsupported` if the broker is Apache Kafka or an earlier release. */
export async function recoveryCall<Request extends Fields, Result extends Fields>(
  client: KafkaClient,
  brokerId: number,
  call: RecoveryCall<Request, Result>,
  request: Infer<Message<Request>>,
  options?: RequestOptions,
): Promise<Infer<Message<Result>>> {
  const unsupported = (why: string) =>
    new ClientError(ErrorCode.UNSUPPORTED_VERSION, `broker ${brokerId} ${why}`, { kind: 'unsupported' })
  // The compiler cannot relate a message's input type to its decoded type while the fields are generic.
  const sent = {
    brokerProof: null,
    callName: call.name,
    callVersion: 0,
    body: call.request.encodeBytes(request as never, 0),
  }
  const response = await client.toBroker(brokerId, 'MilenaCall', sent, options).catch(asClientError)
  if (response instanceof ClientError) {
    if (response.kind !== 'closed') throw response
    // This fails if the connection has ended because the broker has.
    await client.toBroker(brokerId, 'Metadata', { topics: [], allowAutoTopicCreation: false }, options)
    throw unsupported("closes the connection at Milena's own requests, as Apache Kafka does")
  }
  if (response.errorCode !== ErrorCode.NONE) throw unsupported('runs an earlier release of Milena')
  return call.result.decode(checked(RecoveryReply.decode(response.body, 0), `broker ${brokerId}`).result, 0)
}
