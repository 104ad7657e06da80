// What the overview needs of all topics. It is computed once for each state of the topics, not for each request,
// because a pass over 10,000 topics holds up the broker's thread.

import type { MetadataImage, PartitionImage, TopicImage } from '../../../../broker/metadata/image.ts'
import { isUserTopic } from '../../../monitoring/overview/sample.ts'

interface TopicIndex {
  readonly configs: MetadataImage['configs']
  readonly userTopics: readonly TopicImage[]
  /** Topics with partitions that are offline or under-replicated, and how many. */
  readonly impaired: ReadonlyMap<string, { readonly offline: number; readonly underReplicated: number }>
}

const indexes = new WeakMap<MetadataImage['topics'], TopicIndex>()

/** A replica that a reassignment is still filling takes no copy away. */
const isUnderReplicated = ({ leader, isr, replicas, addingReplicas }: PartitionImage): boolean =>
  leader >= 0 && isr.length < replicas.length - addingReplicas.length

export function topicIndexOf(image: MetadataImage): TopicIndex {
  const known = indexes.get(image.topics)
  if (known?.configs === image.configs) return known
  const all = [...image.topics.values()]
  const impaired = new Map<string, { offline: number; underReplicated: number }>()
  for (const { name, partitions } of all) {
    const offline = partitions.filter(({ leader }) => leader < 0).length
    const underReplicated = partitions.filter(isUnderReplicated).length
    if (offline + underReplicated > 0) impaired.set(name, { offline, underReplicated })
  }
  const index = { configs: image.configs, userTopics: all.filter(({ name }) => isUserTopic(image, name)), impaired }
  indexes.set(image.topics, index)
  return index
}
