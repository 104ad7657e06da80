// Raises a topic's size limits for a batch that the broker must store itself. Only the topic's configs can make Kafka
// accept such a batch, as a leader or as a follower. The limits are not lowered again, because a
// replica may copy the batch at any later time.

import type { Logger } from '../../../host/host.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'

export type SizeLimit = 'max.message.bytes' | 'segment.bytes' | 'max.decompressed.message.bytes'

export interface SizeLimitsOptions {
  readonly logger: Logger
  readonly config: BrokerConfig
  readonly metadata: { readonly image: MetadataImage }
  readonly controller: Pick<ControllerChannel, 'send'>
}

export interface NeededSizes {
  readonly batchSize: number
  /** Of the largest record, if the batch is compressed; otherwise 0. */
  readonly recordSize: number
  /** Is set on the topic even if this broker's default suffices, because another broker's default may be lower. */
  readonly pinned: SizeLimit
}

const SET = 0

/** Resolves to whether anything had to be changed. Rejects if the controller is unavailable or refuses. */
export async function raiseSizeLimits(
  { logger, config, metadata, controller }: SizeLimitsOptions,
  topic: string,
  { batchSize, recordSize, pinned }: NeededSizes,
): Promise<boolean> {
  const own = metadata.image.configs.of(RESOURCE.topic, topic)
  const values = config.topicValues(own)
  const needed: [SizeLimit, number][] = [
    ['max.message.bytes', batchSize],
    ['segment.bytes', batchSize],
    ['max.decompressed.message.bytes', recordSize],
  ]
  const configs = needed
    .filter(([name, size]) => values[name] < size || (name === pinned && !own.has(name)))
    .map(([name, size]) => ({ name, configOperation: SET, value: String(Math.max(size, values[name])) }))
  if (configs.length === 0) return false
  const resources = [{ resourceType: RESOURCE.topic, resourceName: topic, configs }]
  const { responses } = await controller.send('IncrementalAlterConfigs', { resources, validateOnly: false })
  const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage } = responses[0] ?? {}
  if (errorCode !== ErrorCode.NONE) {
    throw new Error(`the size limits of ${topic} cannot be raised: ${errorMessage ?? errorName(errorCode)}`)
  }
  const changes = configs.map(({ name, value }) => `${name}=${value}`).join()
  logger.warn("share: a topic's size limits were raised, so that it holds what a group must store", { topic, changes })
  return true
}
