// FindCoordinator: the coordinator of a group, a transaction or a share partition is the leader of the key's partition
// in an internal topic. The first request creates that topic. One key before v4, several since (KIP-699); share
// partitions since v6 (KIP-932). A key type that this broker does not coordinate gets a fatal error with a message,
// because a retriable one would keep the client trying for a minute.

import type { Timers } from '../../../host/host.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { createdOrLate } from '../../metadata/creation-wait.ts'
import type { KeyedTopic } from '../../network/peers/router.ts'

export interface CoordinatorNode {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

/** The internal topic for keys of one type. */
export interface CoordinatorTopic extends KeyedTopic {
  /** Whether a key is well formed. If omitted, every key is. */
  isKey?(key: string): boolean
}

export type KeyType = 'group' | 'transaction' | 'share'

export interface CoordinatorFinderOptions {
  readonly timers: Timers
  readonly topics: Partial<Readonly<Record<KeyType, CoordinatorTopic>>>
  /** Leader of a partition, as clients of the listener reach it; undefined: there is none now. */
  readonly leaderOf: (topic: string, partition: number, listener: string) => CoordinatorNode | undefined
}

const SEVERAL_KEYS_SINCE = 4
const SHARE_SINCE = 6
/** Indexed by the key type's number in the protocol. */
const KEY_TYPES: readonly KeyType[] = ['group', 'transaction', 'share']
const NOT_HERE = { group: 'Groups are', transaction: 'Transactions are', share: 'Share groups are' } as const
const NOT_AVAILABLE = 'The coordinator is not available.'
const NOBODY: CoordinatorNode = { nodeId: -1, host: '', port: -1 }

interface Found extends CoordinatorNode {
  readonly errorCode: number
  readonly errorMessage: string
}

export class CoordinatorFinder {
  readonly #options: CoordinatorFinderOptions

  constructor(options: CoordinatorFinderOptions) {
    this.#options = options
  }

  async find(
    request: RequestOf<'FindCoordinator'>,
    apiVersion: number,
    listener: string,
  ): Promise<ResponseInputOf<'FindCoordinator'>> {
    const keys = apiVersion >= SEVERAL_KEYS_SINCE ? request.coordinatorKeys : [request.key]
    const isKnown = KEY_TYPES[request.keyType] !== 'share' || apiVersion >= SHARE_SINCE
    const find = (key: string): Found =>
      isKnown ? this.#find(key, request.keyType, listener) : failed(ErrorCode.INVALID_REQUEST)
    const topic = isKnown ? this.#topicOf(request.keyType) : undefined
    if (topic !== undefined && keys.some((key) => isKey(topic, key) && topic.partitionOf(key) === undefined)) {
      await createdOrLate(this.#options.timers, topic.create())
    }
    if (apiVersion >= SEVERAL_KEYS_SINCE) {
      return { coordinators: keys.map((key) => ({ key, ...find(key) })) }
    }
    const found = find(request.key)
    // Before v4 the message is 'NONE' on success, and the error's standard text if the coordinator is unavailable.
    const text = found.errorCode === ErrorCode.NONE ? 'NONE' : found.errorMessage || NOT_AVAILABLE
    return { ...found, errorMessage: text }
  }

  /** Does nothing unless `name` is a coordinator's topic. Resolves when the creation has succeeded or failed. */
  async createTopic(name: string): Promise<void> {
    await Object.values(this.#options.topics)
      .find((topic) => topic.name === name)
      ?.create()
  }

  #topicOf(keyTypeId: number): CoordinatorTopic | undefined {
    const keyType = KEY_TYPES[keyTypeId]
    return keyType === undefined ? undefined : this.#options.topics[keyType]
  }

  #find(key: string, keyTypeId: number, listener: string): Found {
    const keyType = KEY_TYPES[keyTypeId]
    if (keyType === undefined) return failed(ErrorCode.INVALID_REQUEST, `Unknown coordinator type ${keyTypeId}.`)
    const topic = this.#options.topics[keyType]
    if (topic === undefined) {
      return failed(ErrorCode.INVALID_REQUEST, `${NOT_HERE[keyType]} not available on this broker.`)
    }
    if (!isKey(topic, key)) return failed(ErrorCode.INVALID_REQUEST)
    const partition = topic.partitionOf(key)
    const leader = partition === undefined ? undefined : this.#options.leaderOf(topic.name, partition, listener)
    if (leader === undefined) return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    return { ...leader, errorCode: ErrorCode.NONE, errorMessage: '' }
  }
}

function isKey(topic: CoordinatorTopic, key: string): boolean {
  return topic.isKey === undefined || topic.isKey(key)
}

function failed(errorCode: number, errorMessage = ''): Found {
  return { ...NOBODY, errorCode, errorMessage }
}
