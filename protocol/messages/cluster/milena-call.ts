// MilenaCall (1000): Milena's only API that Kafka does not have. It carries a named call from one broker to another
// (broker/network/peers/private-calls.ts). The key lies far above Kafka's, and ApiVersions does not list it.

import { bytes, type Infer, int16, int32, request, response, string, versions } from '../../schema.ts'

export const MILENA_CALL_KEY = 1000

export const MilenaCallRequest = request('MilenaCall', MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  /** broker/metadata/broker-proof.ts */
  brokerProof: string({ nullable: true }),
  callName: string(),
  callVersion: int16(),
  body: bytes(),
  /** The broker that the call is meant for; -1 if the sender does not say. */
  receiverId: int32({ tag: 0, default: -1 }),
})
export type MilenaCallRequest = Infer<typeof MilenaCallRequest>

export const MilenaCallResponse = response('MilenaCall', MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  /** With UNSUPPORTED_VERSION: the highest version of the call that the receiver has; -1 if it has none. */
  maxCallVersion: int16({ default: -1 }),
  body: bytes(),
})
export type MilenaCallResponse = Infer<typeof MilenaCallResponse>
