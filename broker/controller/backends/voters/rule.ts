// What a voter does if its directory has no log of the quorum, because the directory is new or its disk was replaced.
//
// A voter must never vote under an identity whose log it has lost, because it would break the promises in that log. So
// each empty directory draws a random nonce, and spends it before its member first talks to another. A quorum is
// founded for exactly one nonce of each voter. Any other directory needs a new identity, which only a majority of the
// voters can grant.
//
//   a quorum was founded with this nonce         take the founder's place
//   a majority of the voters serves              replace this voter's old member, and copy the state
//   all voters respond, and none has a quorum    the voter with the lowest id founds one
//   otherwise                                    wait

/** What the first voter has decided. Every member of the quorum keeps it. */
export interface Founding {
  /** Random. Voters of different quorums refuse each other. */
  readonly id: string
  readonly nonces: string[]
  /** null: no voter has asked for an id, so the cluster gets a random one. */
  readonly clusterId: string | null
  /** The voters whose directories had metadata. If there are any, the quorum must not begin an empty cluster. */
  readonly holderIds: number[]
}

export interface VoterState {
  readonly nodeId: number
  /** Those in its controller.quorum.voters, in ascending order. */
  readonly voterIds: readonly number[]
  /** That of its directories or its settings. */
  readonly clusterId: string | null
  /** Its directories have been those of a cluster, of whatever kind. */
  readonly hasMetadata: boolean
  /** null once it is spent. */
  readonly nonce: string | null
  readonly founding: Founding | null
  /** Its member runs, and knows a leader. */
  readonly isServing: boolean
}

export type Step =
  | { readonly action: 'found'; readonly founding: Omit<Founding, 'id'> }
  | { readonly action: 'follow'; readonly founding: Founding }
  | { readonly action: 'replace'; readonly founding: Founding; readonly sponsorIds: readonly number[] }
  | { readonly action: 'wait'; readonly forIds: readonly number[]; readonly reason: WaitReason }
  /** That voter's quorum has another list of voters. */
  | { readonly action: 'refuse'; readonly other: VoterState }

export type WaitReason = 'no majority' | 'no response' | 'other list' | 'other cluster' | 'not founded'

/** `responses` are those of the other voters that have responded. */
export function nextStep(own: VoterState & { readonly nonce: string }, responses: readonly VoterState[]): Step {
  const { nodeId, voterIds } = own
  const idsOf = (states: readonly VoterState[]) => states.map((one) => one.nodeId)
  const allBut = (states: readonly VoterState[]) => voterIds.filter((id) => !idsOf([own, ...states]).includes(id))
  const wait = (reason: WaitReason, forIds: readonly number[]): Step => ({ action: 'wait', forIds, reason })

  const disagreeing = responses.filter((one) => one.voterIds.join() !== voterIds.join())
  const other = disagreeing.find(({ founding }) => founding !== null)
  if (other !== undefined) return { action: 'refuse', other }

  const foundings = responses.flatMap(({ founding }) => founding ?? [])
  const expecting = foundings.find(({ nonces }) => nonces.includes(own.nonce))
  if (expecting !== undefined) return { action: 'follow', founding: expecting }
  for (const founding of foundings) {
    const serving = responses.filter((one) => one.isServing && one.founding?.id === founding.id)
    if (2 * serving.length > voterIds.length) return { action: 'replace', founding, sponsorIds: idsOf(serving) }
  }
  if (foundings.length > 0) return wait('no majority', allBut([]))

  if (allBut(responses).length > 0) return wait('no response', allBut(responses))
  if (disagreeing.length > 0) return wait('other list', idsOf(disagreeing))
  const all = [own, ...responses]
  const clusterId = all.find((one) => one.clusterId !== null)?.clusterId ?? null
  const foreign = responses.filter((one) => (one.clusterId ?? clusterId) !== clusterId)
  if (foreign.length > 0) return wait('other cluster', idsOf(foreign))
  if (nodeId !== voterIds[0]) return wait('not founded', voterIds.slice(0, 1))
  const holderIds = idsOf(all.filter(({ hasMetadata }) => hasMetadata))
  return { action: 'found', founding: { nonces: all.flatMap(({ nonce }) => nonce ?? []), clusterId, holderIds } }
}
