// Share sessions: which partitions a member of a share group fetches from, kept from request to request (KIP-932). One
// for each group and member, numbered by the broker:
//
//   epoch  0   opens it, in place of an older one      epoch  k   its k-th request
//   epoch -1   its last request
//
// A session ends with its connection; what its member has acquired is released. Source: ShareSessionCache.

import { textSize } from '../../../host/memory/heap-size.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { FINAL_EPOCH, INITIAL_EPOCH, nextEpoch } from '../../data/fetch/session-epochs.ts'
import type { PriorityTurns } from './order/priority-turns.ts'

/** In bytes. The limit is for all sessions together, however large the heap is. */
const MAX_SIZE = 256 * 1024 * 1024
const SESSION_SIZE = 1024
const PARTITION_SIZE = 256

/** The group's id is also a key of the sessions. */
const sizeOf = ({ groupId, memberId, partitionCount }: ShareSession): number =>
  SESSION_SIZE + 2 * textSize(groupId) + textSize(memberId) + partitionCount * PARTITION_SIZE

export interface SessionPartition {
  readonly topicId: string
  readonly index: number
}

export class ShareSession {
  readonly groupId: string
  readonly memberId: string
  readonly connectionId: number
  /** The epoch that the next request must carry. */
  epoch = INITIAL_EPOCH + 1
  readonly #partitions = new Map<string, SessionPartition>()
  /** Not the epoch: acknowledgements between two fetches raise that as well (KAFKA-21344). */
  #fetchCount = 0
  /** Set at the first fetch from a topic with priorities. */
  turns: PriorityTurns | null = null

  constructor(groupId: string, memberId: string, connectionId: number) {
    this.groupId = groupId
    this.memberId = memberId
    this.connectionId = connectionId
  }

  get partitionCount(): number {
    return this.#partitions.size
  }

  get partitions(): Iterable<SessionPartition> {
    return this.#partitions.values()
  }

  countNew(partitions: readonly SessionPartition[]): number {
    return partitions.filter(({ topicId, index }) => !this.#partitions.has(`${topicId}:${index}`)).length
  }

  /** For ShareSessions alone, which counts them. */
  add(topicId: string, index: number): void {
    const key = `${topicId}:${index}`
    if (!this.#partitions.has(key)) this.#partitions.set(key, { topicId, index })
  }

  /** As `add`. */
  forget(topicId: string, index: number): void {
    this.#partitions.delete(`${topicId}:${index}`)
  }

  /** Each fetch starts at a different partition, so that none starves under a limit. */
  nextPartitions(): SessionPartition[] {
    const all = [...this.#partitions.values()]
    const start = all.length === 0 ? 0 : this.#fetchCount++ % all.length
    return start === 0 ? all : [...all.slice(start), ...all.slice(0, start)]
  }

  next(): void {
    this.epoch = nextEpoch(this.epoch)
  }
}

export interface ShareSessionListener {
  /** The member's session has ended. Its records are released, and others can acquire them once `done` is called. */
  onMemberGone(session: ShareSession, done: () => void): void
  /** No member of the group has a session. */
  onGroupGone(groupId: string): void
}

export class ShareSessions {
  readonly #maxSessions: () => number
  readonly #listener: ShareSessionListener
  readonly #byGroup = new Map<string, Map<string, ShareSession>>()
  readonly #byConnection = new Map<number, Set<ShareSession>>()
  #count = 0
  readonly #maxSize: number
  #size = 0

  constructor(maxSessions: () => number, maxSize: number, listener: ShareSessionListener) {
    this.#maxSize = Math.min(maxSize, MAX_SIZE)
    this.#maxSessions = maxSessions
    this.#listener = listener
  }

  get count(): number {
    return this.#count
  }

  get(groupId: string, memberId: string): ShareSession | undefined {
    return this.#byGroup.get(groupId)?.get(memberId)
  }

  hasAny(groupId: string): boolean {
    return this.#byGroup.has(groupId)
  }

  /** Epoch 0. Null: there is no room for one more. */
  open(groupId: string, memberId: string, connectionId: number): ShareSession | null {
    const old = this.get(groupId, memberId)
    // The member has restarted its session. It keeps its records until their locks expire, as in Kafka.
    if (old !== undefined) this.#drop(old)
    const session = new ShareSession(groupId, memberId, connectionId)
    if (this.#count >= this.#maxSessions() || this.#size + sizeOf(session) > this.#maxSize) return null
    this.#size += sizeOf(session)
    const members = this.#byGroup.get(groupId) ?? new Map<string, ShareSession>()
    members.set(memberId, session)
    this.#byGroup.set(groupId, members)
    const ofConnection = this.#byConnection.get(connectionId) ?? new Set()
    ofConnection.add(session)
    this.#byConnection.set(connectionId, ofConnection)
    this.#count++
    return session
  }

  /** The session that a request of this epoch, not 0, belongs to; its epoch grows, unless it is the last. */
  resolve(groupId: string, memberId: string, epoch: number): ShareSession | number {
    const session = this.get(groupId, memberId)
    if (session === undefined) return ErrorCode.SHARE_SESSION_NOT_FOUND
    if (epoch === FINAL_EPOCH) return session
    if (session.epoch !== epoch) return ErrorCode.INVALID_SHARE_SESSION_EPOCH
    session.next()
    return session
  }

  /** False: there is no room for more partitions. */
  change(session: ShareSession, added: readonly SessionPartition[], forgotten: readonly SessionPartition[]): boolean {
    const before = session.partitionCount
    if (this.#size + session.countNew(added) * PARTITION_SIZE > this.#maxSize) return false
    for (const { topicId, index } of added) session.add(topicId, index)
    for (const { topicId, index } of forgotten) session.forget(topicId, index)
    this.#size += (session.partitionCount - before) * PARTITION_SIZE
    return true
  }

  /** `done` is called, now or later, when other members can acquire the member's records. */
  close(session: ShareSession, done: () => void = () => {}): void {
    if (this.get(session.groupId, session.memberId) !== session) {
      done()
      return
    }
    this.#drop(session)
    this.#listener.onMemberGone(session, done)
    if (!this.#byGroup.has(session.groupId)) this.#listener.onGroupGone(session.groupId)
  }

  onConnectionLost(connectionId: number): void {
    for (const session of this.#byConnection.get(connectionId) ?? []) this.close(session)
    this.#byConnection.delete(connectionId)
  }

  #drop(session: ShareSession): void {
    const members = this.#byGroup.get(session.groupId)
    members?.delete(session.memberId)
    if (members?.size === 0) this.#byGroup.delete(session.groupId)
    const ofConnection = this.#byConnection.get(session.connectionId)
    ofConnection?.delete(session)
    if (ofConnection?.size === 0) this.#byConnection.delete(session.connectionId)
    this.#count--
    this.#size -= sizeOf(session)
  }
}
