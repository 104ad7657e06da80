// What a request makes of the list of voters. Where Kafka refuses the same request, the error and its message are
// Kafka's, because kafka-metadata-quorum prints them. Source: AddVoterHandler, RemoveVoterHandler.

import { type ApiError, apiError } from '../../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../../protocol/wire.ts'
import { MAX_VOTERS } from '../../../../config/controllers.ts'
import type { ListenerAddress } from '../../../../network/listeners.ts'
import { duplicateVoter, type ReplicaKey, voterNotFound } from '../../../log/voter-errors.ts'
import { type ListedVoter, newVoter, type VoterList, voterIn, withVoter } from './list.ts'
import { canSpare, type Health } from './next-change.ts'

/** A node that was removed before this many others may add itself again. */
const MAX_REMOVED_IDS = 256

/** The same list if there is nothing to change. */
export type Edited = VoterList | ApiError

export const isRefusal = (edited: Edited): edited is ApiError => 'errorCode' in edited

export function withAdded(list: VoterList, key: ReplicaKey, endpoints: readonly ListenerAddress[]): Edited {
  const listed = voterIn(list, key.nodeId)
  if (listed?.directoryId === key.directoryId) {
    if (listed.state === 'joining') return list
    // Kafka's procedure for a new disk ends with this request, but here the disk has joined by itself.
    if (listed.state === 'voting' && listed.formerDirectoryId !== null) return list
  }
  const pending = list.voters.find(({ state }) => state !== 'voting')
  if (pending !== undefined) return pendingError(pending)
  if (listed !== undefined) return duplicateVoter(key, keysIn(list))
  if (list.voters.length >= MAX_VOTERS) return invalid(`The cluster has ${MAX_VOTERS} voters, which is the limit.`)
  const voter: ListedVoter = { ...newVoter(key.nodeId, endpoints), state: 'joining', directoryId: key.directoryId }
  return { ...withVoter(list, voter), removedIds: list.removedIds.filter((id) => id !== key.nodeId) }
}

export function withRemoved(list: VoterList, key: ReplicaKey, { runningIds, servingIds }: Health): Edited {
  const { nodeId, directoryId } = key
  const listed = voterIn(list, nodeId)
  // Kafka's procedure for a new disk begins with this request, but here the former disk has left by itself.
  if (listed?.formerDirectoryId === directoryId) return list
  const isFound = listed !== undefined && (listed.directoryId ?? directoryId) === directoryId
  if (isFound && listed.state === 'leaving') return list
  const votingIds = list.voters.flatMap((voter) => (voter.state === 'voting' ? voter.nodeId : []))
  if (!isFound || votingIds.every((id) => id === nodeId)) return voterNotFound(key, keysIn(list))
  // A change can wait for a voter that is dead, so that voter may go at any time.
  const pending = list.voters.find((voter) => voter !== listed && voter.state !== 'voting')
  if (pending !== undefined && runningIds.includes(nodeId)) return pendingError(pending)
  if (listed.state === 'voting' && !canSpare(nodeId, votingIds, servingIds)) {
    const downIds = votingIds.filter((id) => id !== nodeId && !servingIds.includes(id)).join(', ')
    const advice = 'Start or remove those first.'
    return invalid(
      `Without voter ${nodeId} there would be no majority, because these do not serve: ${downIds}. ${advice}`,
    )
  }
  const removedIds = [...list.removedIds, nodeId].slice(-MAX_REMOVED_IDS)
  return { ...withVoter(list, { ...listed, state: 'leaving' }), removedIds }
}

export function withEndpoints(list: VoterList, nodeId: number, endpoints: readonly ListenerAddress[]): VoterList {
  const listed = voterIn(list, nodeId)
  if (listed === undefined || areSameEndpoints(listed.endpoints, endpoints)) return list
  return withVoter(list, { ...listed, endpoints })
}

export function withDirectory(list: VoterList, nodeId: number, directoryId: string): VoterList {
  const listed = voterIn(list, nodeId)
  if (listed === undefined || listed.directoryId === directoryId) return list
  return withVoter(list, { ...listed, directoryId, formerDirectoryId: listed.directoryId })
}

export function areSameEndpoints(left: readonly ListenerAddress[], right: readonly ListenerAddress[]): boolean {
  const isIn = (all: readonly ListenerAddress[], { name, host, port }: ListenerAddress) =>
    all.some((one) => one.name === name && one.host === host && one.port === port)
  return left.every((one) => isIn(right, one)) && right.every((one) => isIn(left, one))
}

function keysIn({ voters }: VoterList): ReplicaKey[] {
  return voters.map(({ nodeId, directoryId }) => ({ nodeId, directoryId: directoryId ?? ZERO_UUID }))
}

function pendingError({ nodeId, state }: ListedVoter): ApiError {
  const advice = state === 'joining' ? 'Start that node, or remove it' : 'Start or remove the voters that are down'
  const message = 'Request timed out waiting for leader to handle previous voter change request'
  return apiError(ErrorCode.REQUEST_TIMED_OUT, `${message}: voter ${nodeId} is still ${state}. ${advice}.`)
}

const invalid = (message: string): ApiError => apiError(ErrorCode.INVALID_REQUEST, message)
