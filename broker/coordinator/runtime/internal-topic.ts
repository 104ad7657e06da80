// A coordinator's internal topic, created when a client first looks for that coordinator.

import type { Logger } from '../../../host/host.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'

export interface InternalTopicConfig {
  readonly partitionCount: number
  readonly replicationFactor: number
  /** The brokers for a topic of one partition, if the controller must not choose them. */
  readonly brokerIds?: readonly number[]
  /** The topic configs to create it with. */
  readonly configs: Readonly<Record<string, string>>
}

export type CreateTopics = (request: RequestOf<'CreateTopics'>) => Promise<ResponseInputOf<'CreateTopics'>>

export class InternalTopic {
  readonly name: string
  readonly #logger: Logger
  readonly #config: () => InternalTopicConfig
  readonly #createTopics: CreateTopics
  #creation: Promise<void> | null = null

  constructor(name: string, logger: Logger, config: () => InternalTopicConfig, createTopics: CreateTopics) {
    this.name = name
    this.#logger = logger
    this.#config = config
    this.#createTopics = createTopics
  }

  /** Asks the controller to create the topic, one request at a time. Resolves on success and on failure. */
  create(): Promise<void> {
    this.#creation ??= this.#create()
      .catch((error: unknown) => this.#warn({ error: String(error) }))
      .finally(() => {
        this.#creation = null
      })
    return this.#creation
  }

  async #create(): Promise<void> {
    const { name } = this
    const { partitionCount, replicationFactor, brokerIds, configs } = this.#config()
    const wanted = Object.entries(configs).map(([name, value]) => ({ name, value }))
    const placement =
      brokerIds === undefined
        ? { numPartitions: partitionCount, replicationFactor, assignments: [] }
        : { numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [...brokerIds] }] }
    const topic = { name, ...placement, configs: wanted }
    const { topics } = await this.#createTopics({ topics: [topic], timeoutMs: CREATE_TIMEOUT_MS, validateOnly: false })
    const errorCode = topics[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return
    this.#warn({ error: errorName(errorCode), message: topics[0]?.errorMessage ?? '' })
  }

  #warn(fields: { readonly error: string; readonly message?: string }): void {
    this.#logger.warn('coordinator: an internal topic cannot be created', { topic: this.name, ...fields })
  }
}

const CREATE_TIMEOUT_MS = 30_000
