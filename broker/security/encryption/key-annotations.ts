// Has the controller annotate the topics that have a data key. Every leader has the metadata, so it can tell
// a plain topic from an encrypted one without the catalog, even if it was down when the key was made.
//
// Keys that were made under Kafka's controllers, or by releases up to 0.3, have no annotations. So the lack of one
// proves nothing until key maintenance has annotated all topics with keys and recorded that. From then on no key is
// made before its annotation.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { BROKER_PRINCIPAL, NO_GROUPS } from '../../../protocol/acl.ts'
import { apis } from '../../../protocol/apis.ts'
import { ANNOTATE_DATA_KEY } from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { topicAnnotations } from '../../metadata/controller-annotations.ts'
import { type ControllerChannel, NotCommitted } from '../../metadata/controller-channel.ts'
import { type MetadataImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'

/** Well below the time for which the first produce request of a topic waits for its key. */
const TIMEOUT_MS = 1000
const SET = 0

type Outcome = 'annotated' | 'unsupported' | 'failed'

export interface KeyAnnotationsOptions {
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly controller: Pick<ControllerChannel, 'send' | 'isKafka'>
}

export class KeyAnnotations {
  readonly #options: KeyAnnotationsOptions

  constructor(options: KeyAnnotationsOptions) {
    this.#options = options
  }

  /** Whether new keys get annotations. Apache Kafka's controllers store none. */
  get areKept(): boolean {
    return this.#options.controller.isKafka !== true
  }

  /** Whether a topic without an annotation has no key. */
  get areComplete(): boolean {
    return this.areKept && topicAnnotations(this.#options.metadata.image.configs, CATALOG_TOPIC).areKeysNoted === true
  }

  /** `topicIds` are the owners of all keys. They must have been read from the catalog after `areKept` was true. */
  async complete(topicIds: readonly string[]): Promise<void> {
    const { topics } = this.#options.metadata.image
    for (const topic of [...topicIds.map((id) => topics.byId(id)), topics.byName(CATALOG_TOPIC)]) {
      if (topic !== undefined && (await this.add(topic)) !== 'annotated') return
    }
  }

  has(topic: string): boolean {
    return topicAnnotations(this.#options.metadata.image.configs, topic).hasDataKey === true
  }

  async add(topic: TopicImage): Promise<Outcome> {
    const { host } = this.#options
    if (this.has(topic.name)) return 'annotated'
    if (!this.areKept) return 'unsupported'
    // The channel's own timeout does not apply to a controller in this process.
    try {
      return await within(host.timers, TIMEOUT_MS, this.#send(topic), 'failed')
    } catch (error) {
      if (error instanceof NotCommitted) return 'failed'
      throw error
    }
  }

  async #send({ name, id }: TopicImage): Promise<Outcome> {
    const { controller } = this.#options
    const apiVersion = apis.IncrementalAlterConfigs.maxVersion
    const client = {
      apiVersion,
      clientId: null,
      clientHost: '127.0.0.1',
      principal: BROKER_PRINCIPAL,
      groups: NO_GROUPS,
    }
    const configs = [{ name: ANNOTATE_DATA_KEY, configOperation: SET, value: id }]
    // No request may name a reserved topic, and the controller goes by the id.
    const resourceName = name === CATALOG_TOPIC ? id : name
    const request = { resources: [{ resourceType: RESOURCE.topic, resourceName, configs }], validateOnly: false }
    const { responses } = await controller.send('IncrementalAlterConfigs', request, { client, timeoutMs: TIMEOUT_MS })
    return responses[0]?.errorCode === ErrorCode.NONE ? 'annotated' : 'failed'
  }
}
