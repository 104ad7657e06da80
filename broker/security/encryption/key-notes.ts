// Has the controller note in the metadata which topics have a data key. Every leader has the metadata, so it can tell
// a plain topic from an encrypted one without the catalog, even if it was down when the key was made.

import type { Host } from '../../../host/host.ts'
import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import { apis } from '../../../protocol/apis.ts'
import { NOTE_DATA_KEY } from '../../../protocol/controller-notes.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type ControllerChannel, NotCommitted } from '../../metadata/controller-channel.ts'
import { topicNotes } from '../../metadata/controller-notes.ts'
import { type MetadataImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'

/** Well below the time for which the first produce request of a topic waits for its key. */
const TIMEOUT_MS = 1000
const SET = 0

export interface KeyNotesOptions {
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly controller: Pick<ControllerChannel, 'send' | 'isKafka'>
}

export class KeyNotes {
  readonly #options: KeyNotesOptions
  /** The brokers when a controller of an earlier release last refused a note. Its upgrade changes them. */
  #refusedWith: MetadataImage['brokers'] | null = null

  constructor(options: KeyNotesOptions) {
    this.#options = options
  }

  /** Apache Kafka's controllers store no notes. */
  get areKept(): boolean {
    return this.#options.controller.isKafka !== true
  }

  has(topic: string): boolean {
    return topicNotes(this.#options.metadata.image.configs, topic).hasDataKey === true
  }

  /** Resolves to true once the note is stored or the controller is known to keep none, and to false after a timeout. */
  async add(topic: TopicImage): Promise<boolean> {
    const { host, metadata } = this.#options
    if (!this.areKept || this.has(topic.name) || this.#refusedWith === metadata.image.brokers) return true
    // The channel's own timeout does not apply to a controller in this process.
    const late = Promise.withResolvers<boolean>()
    const timer = host.timers.after(TIMEOUT_MS, () => late.resolve(false))
    try {
      return await Promise.race([this.#send(topic), late.promise])
    } catch (error) {
      if (error instanceof NotCommitted) return false
      throw error
    } finally {
      timer.cancel()
    }
  }

  async #send({ name, id }: TopicImage): Promise<boolean> {
    const { controller, metadata } = this.#options
    const { brokers } = metadata.image
    const apiVersion = apis.IncrementalAlterConfigs.maxVersion
    const client = { apiVersion, clientId: null, clientHost: '127.0.0.1', principal: BROKER_PRINCIPAL }
    const configs = [{ name: NOTE_DATA_KEY, configOperation: SET, value: id }]
    const request = { resources: [{ resourceType: RESOURCE.topic, resourceName: name, configs }], validateOnly: false }
    const { responses } = await controller.send('IncrementalAlterConfigs', request, { client, timeoutMs: TIMEOUT_MS })
    const errorCode = responses[0]?.errorCode
    if (errorCode === ErrorCode.INVALID_CONFIG) this.#refusedWith = brokers
    return errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_CONFIG
  }
}
