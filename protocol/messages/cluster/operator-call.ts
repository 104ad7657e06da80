// The calls inside MilenaCall with which an operator does what Kafka's protocol has no requests for.
//
// A broker that knows a call reports every refusal in the call's own response. An error in MilenaCall itself therefore
// means an earlier release, which takes an unknown call for one between brokers and denies it.

import type { Fields } from '../../field.ts'
import { bytes, type Infer, int16, type Message, request, response, string, versions } from '../../schema.ts'
import { MILENA_CALL_KEY } from './milena-call.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** The body of every response. `result` is the call's encoded result, or empty after an error. */
export const OperatorReply = response('OperatorReply', MILENA_CALL_KEY, V0, {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  result: bytes(),
})

export interface OperatorCall<Request extends Fields, Result extends Fields> {
  readonly name: string
  readonly request: Message<Request>
  readonly result: Message<Result>
}

export type RequestOfCall<Call extends { request: Message<Fields> }> = Infer<Call['request']>
export type ResultOfCall<Call extends { result: Message<Fields> }> = Infer<Call['result']>

export function call<Request extends Fields, Result extends Fields>(
  name: string,
  asked: Request,
  result: Result,
): OperatorCall<Request, Result> {
  return {
    name,
    request: request(name, MILENA_CALL_KEY, V0, asked),
    result: response(name, MILENA_CALL_KEY, V0, result),
  }
}
