// Finds the topics and partitions that only the source has, after a whole mirror is promoted. Those have no cut, so a
// forgotten producer that writes to them would not show among the late records.

import type { MirrorFinding } from '../../../protocol/mirrors.ts'
import { mirrorLinks } from '../../metadata/mirrored-topics.ts'
import type { MirrorContext } from '../context.ts'
import { linkedTopics } from '../links.ts'
import { isSelected } from '../settings.ts'
import type { Source } from '../source.ts'

export async function findLeftBehind({ config, metadata }: MirrorContext, source: Source): Promise<MirrorFinding[]> {
  const atSource = await source.topics(null)
  const { definition } = source
  const { image } = metadata
  const promotedCounts = new Map(
    linkedTopics(image, definition).map(({ name, promotionOffsets }) => [name, promotionOffsets.length]),
  )
  const isOfOtherMirror = (name: string) =>
    mirrorLinks(image.configs).get(name)?.sourceClusterId === definition.sourceClusterId
  return [...atSource.values()].flatMap((topic): MirrorFinding[] => {
    const { name, partitions } = topic
    const promotedCount = promotedCounts.get(name)
    const error = (message: string) => [{ level: 'error', subject: `topic ${name}`, message } as const]
    if (!isSelected(definition.settings, topic, config.get('milena.registry.topic'))) return []
    if (promotedCount !== undefined) {
      return partitions.length > promotedCount
        ? error(`only the source has its partitions from ${promotedCount} on`)
        : []
    }
    if (isOfOtherMirror(name)) return []
    const why = image.topics.byName(name) === undefined ? 'only the source has it' : 'its name is taken here'
    return error(`it is left behind, because ${why}: move it with another mirror, or exclude it`)
  })
}
