// What a controller does if its directory has no log of the quorum, because it is new or its disk was replaced.
//
// A voter must never vote under an identity whose log it has lost, because it would break the promises in that log. So
// each empty directory draws a random nonce, and spends it before its member first talks to another. A quorum is
// bootstrapped for exactly one nonce of each voter. Any other directory needs a new identity, which only a majority of
// the voters can grant.
//
//   a quorum was bootstrapped with this nonce         start as an initial voter
//   a quorum serves, and its list lacks this node     observe: follow the metadata, and run no member
//   a majority of the listed voters serves            get a new member, and copy the state
//   all named nodes respond, and none has a quorum    the first of those that intend a quorum bootstraps one
//   otherwise                                         wait

import { type VoterList, voterIn } from './list/list.ts'

/** What the first voter has decided about a new quorum. Every member of the quorum keeps it. */
export interface BootstrapRecord {
  /** Random. Voters of different quorums refuse each other. */
  readonly id: string
  readonly nonces: string[]
  /** null: no voter has asked for an id, so the cluster gets a random one. */
  readonly clusterId: string | null
  /** The controllers whose directories had metadata. If there are any, the quorum must not begin an empty cluster. */
  readonly idsWithMetadata: number[]
}

/** A quorum as one node knows it. The list may be out of date. */
export interface KnownQuorum {
  readonly bootstrap: BootstrapRecord
  readonly list: VoterList
}

/** With whom a node would begin a cluster. */
export interface Intent {
  /**
   * - `voters`: controller.quorum.voters names them.
   * - `format`: Kafka's storage tool or Kafka's log names them. There are none after --no-initial-controllers.
   * - `addresses`: they are the nodes at controller.quorum.bootstrap.servers. There are none until all have responded.
   */
  readonly source: 'voters' | 'format' | 'addresses'
  /** In ascending order. A node that is not among them never begins a cluster. */
  readonly initialVoterIds: readonly number[]
}

export interface VoterState {
  readonly nodeId: number
  readonly intent: Intent
  /** That of its directories or its settings. */
  readonly clusterId: string | null
  /** Its directories have been those of a cluster, of whatever kind. */
  readonly hasMetadata: boolean
  /** null once it is spent. */
  readonly nonce: string | null
  readonly quorum: KnownQuorum | null
  /** Its member serves reads through the quorum. */
  readonly isServing: boolean
}

export type Step =
  | {
      readonly action: 'bootstrap'
      readonly bootstrap: Omit<BootstrapRecord, 'id'>
      readonly initialVoterIds: readonly number[]
    }
  | { readonly action: 'follow' | 'observe'; readonly quorum: KnownQuorum }
  | { readonly action: 'replace'; readonly quorum: KnownQuorum; readonly admittingVoterIds: readonly number[] }
  | { readonly action: 'wait'; readonly forIds: readonly number[]; readonly reason: WaitReason }
  /** That voter serves another cluster. */
  | { readonly action: 'refuse'; readonly other: VoterState }

export type WaitReason =
  | 'no majority'
  | 'being removed'
  | 'no response'
  | 'only itself'
  | 'other list'
  | 'other cluster'
  | 'not bootstrapped'
  | 'no initial voter'
  | 'names an observer'

type Own = VoterState & { readonly nonce: string }

const idsOf = (states: readonly VoterState[]) => states.map((one) => one.nodeId)
const wait = (reason: WaitReason, forIds: readonly number[]): Step => ({ action: 'wait', forIds, reason })

/**
 * `responses` are those of the other nodes. `areAllHeard`: each address in the settings has responded.
 * `mayBeAlone`: the settings have only an address that can lead to no other node.
 */
export function nextStep(own: Own, responses: readonly VoterState[], areAllHeard: boolean, mayBeAlone = false): Step {
  const quorums = responses.flatMap(({ quorum }) => quorum ?? [])
  if (quorums.length === 0 && own.quorum === null) {
    // A load balancer, or a name with several addresses, may lead each node to itself.
    if (areAllHeard && responses.length === 0 && !mayBeAlone) return wait('only itself', [])
    return stepToBegin(own, responses, areAllHeard)
  }

  const expecting = quorums.find(({ bootstrap }) => bootstrap.nonces.includes(own.nonce))
  if (expecting !== undefined) return { action: 'follow', quorum: expecting }

  const newestFirst = [...quorums, own.quorum ?? []].flat().sort((left, right) => right.list.epoch - left.list.epoch)
  const distinct = Array.from(Map.groupBy(newestFirst, ({ bootstrap }) => bootstrap.id).values(), (same) => same[0]!)
  const steps = distinct.map((quorum) => stepToJoin(own, responses, quorum))
  return steps.find(({ action }) => action !== 'wait') ?? steps[0]!
}

function stepToJoin(own: Own, responses: readonly VoterState[], quorum: KnownQuorum): Step {
  const { bootstrap, list } = quorum
  const votingIds = list.voters.flatMap(({ nodeId, state }) => (state === 'joining' ? [] : nodeId))
  const serving = responses.filter(
    (one) => one.isServing && one.quorum?.bootstrap.id === bootstrap.id && votingIds.includes(one.nodeId),
  )
  const other = serving.find(({ clusterId }) => clusterId !== null && clusterId !== (own.clusterId ?? clusterId))
  if (other !== undefined) return { action: 'refuse', other }
  const state = voterIn(list, own.nodeId)?.state
  if (state === undefined && serving.length > 0) return { action: 'observe', quorum }
  const hasMajority = 2 * serving.length > votingIds.length
  if (hasMajority && state !== 'leaving') return { action: 'replace', quorum, admittingVoterIds: idsOf(serving) }
  return wait(
    state === 'leaving' ? 'being removed' : 'no majority',
    votingIds.filter((id) => id !== own.nodeId),
  )
}

function stepToBegin(own: Own, responses: readonly VoterState[], areAllHeard: boolean): Step {
  const { source, initialVoterIds } = own.intent
  const silentIds = initialVoterIds.filter((id) => !idsOf([own, ...responses]).includes(id))
  // A script may format a replaced disk with --standalone again, and any of the named nodes may have the cluster.
  const needsAll = source === 'addresses' || initialVoterIds.length < 2
  if (silentIds.length > 0 || (needsAll && !areAllHeard)) return wait('no response', silentIds)
  if (!intendsQuorum(own)) return wait('no initial voter', idsOf(responses))

  const isAlike = ({ intent }: VoterState) =>
    intent.source === source && intent.initialVoterIds.join() === initialVoterIds.join()
  const isNamed = ({ nodeId }: VoterState) => initialVoterIds.includes(nodeId)
  const byAddresses = ({ intent }: VoterState) => intent.source === 'addresses'
  // A node that has only addresses leaves the decision to one that knows the initial voters' ids.
  const ahead = responses.filter((one) =>
    byAddresses(one) ? one.intent.initialVoterIds.length === 0 : intendsQuorum(one),
  )
  if (byAddresses(own) && ahead.length > 0) return wait('not bootstrapped', idsOf(ahead))
  const disagrees = (one: VoterState) =>
    byAddresses(own) ? intendsQuorum(one) : !byAddresses(one) && (isNamed(one) || intendsQuorum(one))
  const disagreeing = responses.filter((one) => !isAlike(one) && disagrees(one))
  if (disagreeing.length > 0) return wait('other list', idsOf(disagreeing))

  const all = [own, ...responses]
  const clusterId = all.find((one) => one.clusterId !== null)?.clusterId ?? null
  const foreign = responses.filter((one) => (one.clusterId ?? clusterId) !== clusterId)
  if (foreign.length > 0) return wait('other cluster', idsOf(foreign))

  const initialVoters = all.filter((one) => isNamed(one) && (intendsQuorum(one) || !byAddresses(own)))
  const firstId = Math.min(...idsOf(initialVoters.filter(isAlike)))
  if (own.nodeId !== firstId) return wait('not bootstrapped', [firstId])
  const idsWithMetadata = idsOf(all.filter(({ hasMetadata }) => hasMetadata))
  // An observer promises nothing to the nodes that name it, so other nodes that name it could begin a second cluster.
  const observerIds = initialVoterIds.filter((id) => !idsOf(initialVoters).includes(id))
  if (observerIds.length > 0 && idsWithMetadata.length === 0) return wait('names an observer', observerIds)
  const bootstrap = { nonces: initialVoters.flatMap(({ nonce }) => nonce ?? []), clusterId, idsWithMetadata }
  return { action: 'bootstrap', bootstrap, initialVoterIds: idsOf(initialVoters).sort((left, right) => left - right) }
}

const intendsQuorum = ({ nodeId, intent }: VoterState): boolean => intent.initialVoterIds.includes(nodeId)
