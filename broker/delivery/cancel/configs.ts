// What the configs of a queue's topic say about cancellations, in that topic and in its inlet.

import { DELAY_TARGET_ID } from '../../metadata/derived-topics.ts'
import { supports } from '../../metadata/features.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'

function queueConfigs({ topics, configs }: MetadataImage, topic: string): ReadonlyMap<string, string> {
  const target = topics.byId(configs.of(RESOURCE.topic, topic).get(DELAY_TARGET_ID) ?? '')
  return configs.of(RESOURCE.topic, target?.name ?? topic)
}

export const allowsCancelling = (image: MetadataImage, topic: string): boolean =>
  queueConfigs(image, topic).get('milena.cancel.enable') === 'true'

/** A leader of release 0.8 would take a page for a range that is all cancelled, and Kafka would not store its list. */
export const allowsPages = ({ configs, brokers }: MetadataImage, topic: string): boolean =>
  configs.of(RESOURCE.topic, topic).has(DELAY_TARGET_ID) &&
  [...brokers.values()].every((broker) => supports(broker, 'longDelays'))

/** A cancelled record never reaches the topic, so the inlet keeps its signed de-duplication id for this long. */
export const signedIdRetentionMs = (image: MetadataImage, inlet: string): number =>
  allowsCancelling(image, inlet) ? Number(queueConfigs(image, inlet).get('milena.retention.min.ms') ?? 0) : 0
