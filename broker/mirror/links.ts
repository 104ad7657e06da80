// Finds the topics of a mirror in this cluster, and changes their states (metadata/mirrored-topics.ts).

import { alterTopicConfigs } from '../../client/admin/configs.ts'
import { compareText } from '../../client/partitions.ts'
import { MirrorError } from '../../protocol/mirrors.ts'
import { type MetadataImage, RESOURCE, type TopicImage } from '../metadata/image.ts'
import { linkConfigs, type MirrorLink, mirrorLinks, promotionOffsetsIn } from '../metadata/mirrored-topics.ts'
import type { MirrorContext } from './context.ts'
import type { Definition } from './entries.ts'

const CATCH_UP_MS = 10_000

export interface LinkedTopic extends TopicImage {
  readonly link: MirrorLink
  readonly promotionOffsets: readonly number[]
}

type Identity = Pick<Definition, 'name' | 'sourceClusterId'>

export const isLinkOf = (link: MirrorLink, { name, sourceClusterId }: Identity): boolean =>
  link.mirror === name && link.sourceClusterId === sourceClusterId

export const isUnpromoted = ({ link }: LinkedTopic): boolean => link.state !== 'promoted'

/** Sorted by name, with the promoted topics. */
export function linkedTopics({ configs, topics }: MetadataImage, mirror: Identity): LinkedTopic[] {
  const linked = [...mirrorLinks(configs)].flatMap(([name, link]) => {
    const topic = isLinkOf(link, mirror) ? topics.byName(name) : undefined
    return topic === undefined
      ? []
      : { ...topic, link, promotionOffsets: promotionOffsetsIn(configs.of(RESOURCE.topic, name)) }
  })
  return linked.sort((left, right) => compareText(left.name, right.name))
}

/** Stores the `promotionOffsets` of the topics too. Rejects if a link has changed since it was read. */
export async function changeLinks(
  context: MirrorContext,
  topics: readonly LinkedTopic[],
  change: Pick<MirrorLink, 'state'> & Partial<Pick<MirrorLink, 'isForced'>>,
): Promise<LinkedTopic[]> {
  if (topics.length === 0) return []
  const changed = topics.map((topic) => ({
    ...topic,
    link: { ...topic.link, ...change, version: topic.link.version + 1 },
  }))
  const configs = new Map(
    changed.map(({ name, link, promotionOffsets }) => [name, linkConfigs(link, promotionOffsets)]),
  )
  const [error] = await alterTopicConfigs(context.local, configs)
  await currentImage(context)
  if (error !== undefined) throw error
  return changed
}

/** The image has every change that the controller had committed at the call. */
export async function currentImage({ metadata }: MirrorContext): Promise<MetadataImage> {
  if (await metadata.catchUp(CATCH_UP_MS)) return metadata.image
  throw new MirrorError('unavailable', 'the controller does not respond')
}
