// The calls that a voter serves on its controller listener, also before it has any metadata. All need ClusterAction.

import { tryJson } from '../../../../protocol/json.ts'
import { array, bool, int32, string, versions } from '../../../../protocol/schema.ts'
import { type Body, privateCall } from '../../../network/peers/private-calls.ts'
import { firstList, listFromJson, listToJson, type VoterList } from './list/list.ts'
import type { VoterState } from './rule.ts'

/** A connection whose first request has this client id is for these calls alone (api/voter-dispatch.ts). */
export const VOTER_CLIENT_ID = 'milena-voter'

export const OTHER_QUORUM =
  'it belongs to another quorum: check its address and its disk; after a recovery, restart a broker, ' +
  'and move milena-quorum away on a controller'

const FIRST = versions(0, 0, { flexible: 0 })
const optionalText = () => string({ nullable: true })

const description = {
  nodeId: int32(),
  /** In ascending order, at the addresses that it uses. Until it has a quorum, those of controller.quorum.voters. */
  voters: array({ nodeId: int32(), host: string(), port: int32() }),
  clusterId: optionalText(),
  hasMetadata: bool(),
  nonce: optionalText(),
  /** At most one. */
  bootstraps: array({
    id: string(),
    nonces: array(string()),
    clusterId: optionalText(),
    idsWithMetadata: array(int32()),
  }),
  isServing: bool(),
  /** It is to restore the cluster from a bucket, and has to be the first controller for that. */
  beginsRestore: bool(),
  /** Of the etcd that it runs, or would run. Release 0.7 leaves this and the following fields empty. */
  etcdVersion: string({ tag: 0 }),
  /** Random for each start of the node. */
  processId: string({ tag: 1 }),
  /** The newest list of its quorum that it knows, as `listText` has it. */
  list: string({ tag: 2 }),
  /** The two fields of `Intent`. */
  intentSource: string({ tag: 3 }),
  initialVoterIds: array(int32(), { tag: 4 }),
  /** Its member has a process, whether or not that serves. */
  hasStartedMember: bool({ tag: 5 }),
}
export type Description = Body<typeof description>

/** The request has the caller's list of voters, if it knows any. */
export const DescribeVoter = privateCall(
  'DescribeVoter',
  FIRST,
  { quorumId: string({ tag: 0 }), list: string({ tag: 1 }) },
  description,
)

const announcement = {
  nodeId: int32(),
  processId: string(),
  quorumId: string(),
  directoryId: optionalText(),
  /** Its controller listeners. */
  endpoints: array({ name: string(), host: string(), port: int32() }),
  /** The following two are an observer's: controller.quorum.auto.join.enable, and why it could not vote. */
  wantsToJoin: bool(),
  hindrance: optionalText(),
}
export type Announcement = Body<typeof announcement>

/** A controller tells a voter where it is. A listed voter is refused unless the receiver then reaches its process. */
export const AnnounceVoter = privateCall('AnnounceVoter', FIRST, announcement, { refusal: optionalText() })

/** Unless it is refused, the connection then carries the bytes of a connection to the receiver's etcd member. */
export const OpenTunnel = privateCall(
  'OpenTunnel',
  FIRST,
  /** `isPeer` chooses the socket for other members instead of that for clients. */
  { toId: int32(), quorumId: string(), isPeer: bool() },
  { refusal: optionalText() },
)

export const listText = (list: VoterList | undefined): string => (list ? JSON.stringify(listToJson(list)) : '')
export const listIn = (text: string): VoterList | null => (text === '' ? null : listFromJson(tryJson(text)))

export function stateOf(found: Description): VoterState {
  const { nodeId, clusterId, hasMetadata, nonce, isServing, intentSource } = found
  const [bootstrap] = found.bootstraps
  const voterIds = found.voters.map((voter) => voter.nodeId)
  const source = intentSource === 'format' || intentSource === 'addresses' ? intentSource : 'voters'
  return {
    nodeId,
    intent: { source, initialVoterIds: found.initialVoterIds },
    clusterId,
    hasMetadata,
    nonce,
    quorum: bootstrap === undefined ? null : { bootstrap, list: listIn(found.list) ?? firstList(voterIds) },
    isServing,
  }
}
