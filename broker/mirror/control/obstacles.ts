// The known trouble at which a planned promotion stops, and its remedies. A promotion cannot be undone, and afterwards
// neither records nor offsets are copied again.

import type { MirrorObstacle } from '../../../protocol/mirrors.ts'
import type { MirrorContext } from '../context.ts'
import { type Definition, notesKey, PARTITION_NOTES } from '../entries.ts'
import { isUnpromoted, type LinkedTopic } from '../links.ts'
import { isSelected, matches } from '../settings.ts'
import type { RangeOf, ReportOf } from './positions.ts'

export const MISSED_TOMBSTONES =
  'the copy was more than delete.retention.ms behind, so it may hold deleted keys and aborted records'

const GROUP_TROUBLE = {
  active:
    'it still has members at the source, whose further work would be repeated here: stop them, and wait for their ' +
    'sessions to end',
  behind:
    "it is in use here, with offsets that are missing or behind the source's, so it would repeat or skip records: " +
    "stop it, and give it the source's offsets with milena groups reset",
  refused:
    'the source does not show its offsets, so it would repeat or skip records if it reads these topics: give the ' +
    "mirror's login the right Describe on it",
  absent: 'it is named, but the source has no offsets of it: correct its id with milena mirrors alter --groups',
  unfinished:
    'it has completed records beyond its start offset, which would be delivered again: let it finish the earlier ' +
    'ones at the source',
}

export const groupObstacles = (kind: keyof typeof GROUP_TROUBLE, ids: readonly string[]): MirrorObstacle[] =>
  ids.map((name) => ({ type: 'group', name, message: GROUP_TROUBLE[kind], mayPass: kind === 'active' }))

interface Positions {
  readonly definition: Definition
  readonly reportOf: ReportOf
  readonly rangeOf: RangeOf
}

export function topicObstacles(context: MirrorContext, positions: Positions, topic: LinkedTopic): MirrorObstacle[] {
  const isPurged = (index: number) =>
    context.catalog.get(PARTITION_NOTES, notesKey(positions.definition.name, topic.id, index))?.value.purgedOffset !==
    undefined
  if (!topic.partitions.some((_, index) => isPurged(index))) return []
  const message = `${MISSED_TOMBSTONES}: ${tombstoneRemedy(context, positions, topic)}`
  return [{ type: 'topic', name: topic.name, message, mayPass: false }]
}

/** A deletion is advised only while the source is seen to hold every partition, and the mirror would copy it again. */
export function tombstoneRemedy({ config }: MirrorContext, positions: Positions, topic: LinkedTopic): string {
  const { definition, reportOf, rangeOf } = positions
  const { name, link, partitions } = topic
  if (!isUnpromoted(topic) || link.state === 'stopped' || definition.promotion === 'forced') {
    return "compare its keys with the source's, and write the missing tombstones here"
  }
  const isAtSource = (index: number) => {
    const report = reportOf(topic, index)
    return report?.isVerified && (rangeOf(topic, index)?.endOffset ?? -1) >= report.committedOffset
  }
  const isWanted = isSelected(definition.settings, { name, isInternal: false }, config.get('milena.registry.topic'))
  if (!isWanted || !partitions.every((_, index) => isAtSource(index)))
    return 'keep it, because it cannot be copied again at present'
  return (
    'the source still has the topic, so you can copy it anew: raise that config there, withdraw any promotion, stop ' +
    'its consumers here and note their offsets, and then delete the copy'
  )
}

export function unaccepted({ accepted }: Definition, requestId: string | null, obstacles: readonly MirrorObstacle[]) {
  if (accepted?.requestId !== requestId) return obstacles
  return obstacles.filter(({ type, name }) => !accepted[`${type}s`].some((pattern) => matches(pattern, name)))
}
