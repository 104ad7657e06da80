// The list of voters. The voters keep it as one record in their etcd (list-store.ts), and etcd's members follow it
// (next-change.ts). Every node saves the newest list that it has seen, because it needs one to reach that etcd.
//
//   not listed ── AddRaftVoter ──▶ joining ── its member votes ──▶ voting ── RemoveRaftVoter ──▶ leaving
//        ▲                                                                                          │
//        └────────────────────────────────── its member is removed ◀────────────────────────────────┘

import { isObject } from '../../../../../protocol/json.ts'
import { crc32c } from '../../../../../protocol/records/crc32c.ts'
import type { ListenerAddress } from '../../../../network/listeners.ts'

const VERSION = 1
const STATES = ['joining', 'voting', 'leaving'] as const

export interface ListedVoter {
  readonly nodeId: number
  readonly state: (typeof STATES)[number]
  /** null until the voter has told it, because a voter with a new disk joins before it has one. */
  readonly directoryId: string | null
  /** That of the disk which the voter had before, if it has been replaced. */
  readonly formerDirectoryId: string | null
  /** Its controller listeners. Empty while the voter is as controller.quorum.voters names it in the settings. */
  readonly endpoints: readonly ListenerAddress[]
}

export interface VoterList {
  /** Rises with each change, so that any two nodes can tell whose list is newer. */
  readonly epoch: number
  /** In the order of their ids. */
  readonly voters: readonly ListedVoter[]
  /** The nodes that an operator has removed, which must not add themselves again. The latest is last. */
  readonly removedIds: readonly number[]
  /** The first voters. One of them may start its member only after the list has changed, and needs these for that. */
  readonly initialVoterIds: readonly number[]
}

export function newVoter(nodeId: number, endpoints: readonly ListenerAddress[] = []): ListedVoter {
  return { nodeId, state: 'voting', directoryId: null, formerDirectoryId: null, endpoints }
}

/** The list with which a quorum begins. Its addresses are those of the settings. */
export function firstList(voterIds: readonly number[]): VoterList {
  const voters = voterIds.map((nodeId) => newVoter(nodeId))
  return { epoch: 0, voters, removedIds: [], initialVoterIds: voterIds }
}

export const idsIn = ({ voters }: VoterList): number[] => voters.map(({ nodeId }) => nodeId)

export function voterIn(list: VoterList, nodeId: number): ListedVoter | undefined {
  return list.voters.find((voter) => voter.nodeId === nodeId)
}

/** Adds the voter, or replaces the one with its id. */
export function withVoter(list: VoterList, voter: ListedVoter): VoterList {
  const voters = [...withoutVoter(list, voter.nodeId).voters, voter]
  return { ...list, voters: voters.sort((left, right) => left.nodeId - right.nodeId) }
}

export function withoutVoter(list: VoterList, nodeId: number): VoterList {
  return { ...list, voters: list.voters.filter((voter) => voter.nodeId !== nodeId) }
}

/** The form in which etcd, the nodes' files and the calls between nodes have the list. */
export function listToJson(list: VoterList): object {
  const { initialVoterIds, ...rest } = list
  // The flag is a part of this version. Release 0.8 stored false for voters that could not change.
  return { version: VERSION, ...rest, isDynamic: true, founderIds: initialVoterIds, crc: checksumOf(list, true) }
}

/** null if the value is damaged, or of a later release. */
export function listFromJson(value: unknown): VoterList | null {
  if (!isObject(value) || value.version !== VERSION) return null
  const { epoch, isDynamic: flag, voters, removedIds, founderIds: initialVoterIds } = value
  if (!isId(epoch) || typeof flag !== 'boolean') return null
  if (!isListOf(voters, isVoter) || voters.length === 0) return null
  if (!isListOf(removedIds, isId) || !isListOf(initialVoterIds, isId)) return null
  const list = { epoch, voters, removedIds, initialVoterIds }
  return value.crc === checksumOf(list, flag) ? list : null
}

/** etcd has no checksums, and one wrong bit in one copy would otherwise spread to all nodes, or remove a voter. */
function checksumOf({ epoch, voters, removedIds, initialVoterIds }: VoterList, flag: boolean): number {
  return crc32c(Buffer.from(JSON.stringify([epoch, flag, voters, removedIds, initialVoterIds])))
}

const isId = (value: unknown): value is number => Number.isSafeInteger(value)

function isListOf<Item>(value: unknown, isItem: (item: unknown) => item is Item): value is Item[] {
  return Array.isArray(value) && value.every(isItem)
}

function isVoter(value: unknown): value is ListedVoter {
  if (!isObject(value) || !isId(value.nodeId) || !STATES.some((state) => state === value.state)) return false
  const areTexts = [value.directoryId, value.formerDirectoryId].every((id) => id === null || typeof id === 'string')
  return areTexts && isListOf(value.endpoints, isEndpoint)
}

function isEndpoint(value: unknown): value is ListenerAddress {
  return isObject(value) && typeof value.name === 'string' && typeof value.host === 'string' && isId(value.port)
}
