// Decides which restored partitions are downloaded again, and when a topic no longer needs its annotation `refill`. The
// rule that makes a second download safe is in controller/balance/restored-replicas.ts.

import { countNodes } from '../../../protocol/broker-ids.ts'
import { eligibleBrokers } from '../../controller/balance/assignments.ts'
import { canRepeatDownload, hasLostOnlyCopy } from '../../controller/balance/restored-replicas.ts'
import type { ClusterState } from '../../controller/partitions/partition-change.ts'
import type { MetadataImage, TopicImage } from '../../metadata/image.ts'
import {
  type DownloadChange,
  downloadOf,
  settledReplicas,
  stateOnOneNode,
  unfinishedTopics,
} from '../../metadata/restore-progress.ts'

type Change = Pick<DownloadChange, 'lost' | 'endsRefills'>

export const topicsWithRepeatableDownload = ({ configs, topics }: MetadataImage): TopicImage[] =>
  unfinishedTopics(configs).flatMap(([name, { refill }]) => (refill && topics.byName(name)) ?? [])

/** A restore needs a second node for its copies, and the others have yet to join or are down. */
export const awaitsSecondNode = (image: MetadataImage): boolean =>
  topicsWithRepeatableDownload(image).length > 0 && countNodes(eligibleBrokers(image)) < 2

/** `isOverdue`: the expected nodes are not waited for any longer. */
export function repeatedDownloadChanges(
  state: ClusterState,
  isOverdue: boolean,
): { topic: TopicImage; change: Change }[] {
  const staysAlone = isOverdue && awaitsSecondNode(state.image)
  return topicsWithRepeatableDownload(state.image).flatMap((topic) => {
    const change = changeOf(state, topic, staysAlone)
    return change === null ? [] : { topic, change }
  })
}

function changeOf(state: ClusterState, { name, partitions }: TopicImage, staysAlone: boolean): Change | null {
  const { configs } = state.image
  if (!canRepeatDownload(state, name)) return { endsRefills: true }
  const lost = [...partitions.keys()].filter((index) => hasLostOnlyCopy(partitions[index]!))
  // A node that starts takes the whole restore over (assembly/restore-owner.ts).
  if (lost.length > 0 && stateOnOneNode(state.image) !== null) return null
  const unnoted = lost.filter((index) => downloadOf(configs, name, index) === undefined)
  if (unnoted.length > 0) return { lost: unnoted }
  const hasSingleCopies = partitions.some((partition) => settledReplicas(partition).length === 1)
  return staysAlone || !hasSingleCopies ? { endsRefills: true } : null
}
