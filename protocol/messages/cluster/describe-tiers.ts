// DescribeTiers, a call inside MilenaCall that clients may make: the state of tiered storage on one broker. Kafka's
// protocol has no request for it.

import { array, float64, type Infer, int32, request, response, string, versions } from '../../schema.ts'
import { MILENA_CALL_KEY } from './milena-call.ts'

export const DESCRIBE_TIERS = 'DescribeTiers'
export const UNKNOWN_FIGURE = -1

export const DescribeTiersRequest = request(DESCRIBE_TIERS, MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  /** null asks for all. */
  topics: array(string(), { nullable: true }),
})

export const DescribeTiersResponse = response(DESCRIBE_TIERS, MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  /** Those that the broker leads, as in broker/tiering/status.ts. Each figure may be UNKNOWN_FIGURE. */
  partitions: array({
    topic: string(),
    partition: int32(),
    remoteSize: float64(),
    pendingSize: float64(),
    waitedMs: float64(),
    problem: string({ nullable: true }),
  }),
  bucketProblem: string({ nullable: true }),
})
export type DescribeTiersResponse = Infer<typeof DescribeTiersResponse>
