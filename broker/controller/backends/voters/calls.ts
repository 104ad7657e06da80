// The calls that a voter serves on its controller listener, also before it has any metadata. All need ClusterAction.

import { array, bool, int32, string, versions } from '../../../../protocol/schema.ts'
import { type Body, privateCall } from '../../../network/peers/private-calls.ts'
import type { VoterState } from './rule.ts'

/** A connection whose first request has this client id is for these calls alone (api/voter-dispatch.ts). */
export const VOTER_CLIENT_ID = 'milena-voter'

const FIRST = versions(0, 0, { flexible: 0 })
const optionalText = () => string({ nullable: true })

const description = {
  nodeId: int32(),
  /** As its controller.quorum.voters has them, in ascending order. */
  voters: array({ nodeId: int32(), host: string(), port: int32() }),
  clusterId: optionalText(),
  hasMetadata: bool(),
  nonce: optionalText(),
  /** At most one. */
  foundings: array({ id: string(), nonces: array(string()), clusterId: optionalText(), holderIds: array(int32()) }),
  isServing: bool(),
  /** It is to restore the cluster from a bucket, and has to be the first controller for that. */
  beginsRestore: bool(),
  /** Of the etcd that it runs, or would run. Release 0.7 leaves it empty. */
  etcdVersion: string({ tag: 0 }),
}
export type Description = Body<typeof description>

export const DescribeVoter = privateCall('DescribeVoter', FIRST, {}, description)

/** Asks whether the process with this nonce is the one that the receiver reaches at that voter's address. */
export const VerifyVoter = privateCall(
  'VerifyVoter',
  FIRST,
  { nodeId: int32(), nonce: string() },
  { refusal: optionalText() },
)

/** Unless it is refused, the connection then carries the bytes of a connection to the receiver's etcd member. */
export const OpenTunnel = privateCall(
  'OpenTunnel',
  FIRST,
  /** `isPeer` chooses the socket for other members instead of that for clients. */
  { toId: int32(), foundingId: string(), isPeer: bool() },
  { refusal: optionalText() },
)

export const stateOf = ({ voters, foundings, ...rest }: Description): VoterState => ({
  ...rest,
  voterIds: voters.map(({ nodeId }) => nodeId),
  founding: foundings[0] ?? null,
})
