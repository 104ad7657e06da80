// What the configs of a queue's topic say about cancellations, in that topic and in its inlet.

import { DELAY_TARGET_ID } from '../../metadata/derived-topics.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'

function queueConfigs({ topics, configs }: MetadataImage, topic: string): ReadonlyMap<string, string> {
  const target = topics.byId(configs.of(RESOURCE.topic, topic).get(DELAY_TARGET_ID) ?? '')
  return configs.of(RESOURCE.topic, target?.name ?? topic)
}

export const allowsCancelling = (image: MetadataImage, topic: string): boolean =>
  queueConfigs(image, topic).get('milena.cancel.enable') === 'true'

/** A cancelled record never reaches the topic, so the inlet keeps its signed de-duplication id for this long. */
export const signedIdRetentionMs = (image: MetadataImage, inlet: string): number =>
  allowsCancelling(image, inlet) ? Number(queueConfigs(image, inlet).get('milena.retention.min.ms') ?? 0) : 0
