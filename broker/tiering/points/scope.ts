// Which topics have their records in restore points.

import { AUDIT_TOPIC, isInternalTopic, MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { topicsToSave } from '../../metadata/restore-progress.ts'
import { MANIFESTS, type TieringContext } from '../context.ts'

const ENABLE = 'milena.backup.enable'

type Context = Pick<TieringContext, 'config' | 'metadata' | 'catalog'>

export interface Scope {
  /** The operator has asked for backups, of the cluster or of a topic. Restore points are then kept for longer. */
  readonly isBackup: boolean
  /** All records of these topics are saved. */
  readonly copied: readonly TopicImage[]
  /** The other tiered topics. A setting that postpones or stops their uploads leaves those records out. */
  readonly tiered: readonly TopicImage[]
}

export function scopeOf({ config, metadata: { image }, catalog }: Context): Scope {
  const isChosen = (name: string): boolean => {
    const own = config.topicConfigs(delayTargetOf(image.configs, name) ?? name).get(ENABLE)
    return own === undefined ? config.get(ENABLE) : own.trim().toLowerCase() === 'true'
  }
  const topics = topicsToSave(image)
  const isBackup = config.get(ENABLE) || topics.some(({ name }) => isChosen(name))
  const isCopied = ({ name }: TopicImage): boolean => {
    // A restore keeps this topic's entry for a target that is saved without its forwarder's progress.
    if (name === MOVES_TOPIC) return isBackup
    // Without the schemas a restored cluster could not decode its records, and would give their ids out again.
    if (name === config.get('milena.registry.topic')) return true
    // The state of the other internal topics is in the snapshot itself.
    return (name === AUDIT_TOPIC || !isInternalTopic(name)) && isChosen(name)
  }
  const isTiered = ({ name, id, partitions }: TopicImage): boolean =>
    config.logConfigFor(name).isTiered ||
    partitions.some((_, index) => catalog.get(MANIFESTS, partitionKey(id, index))?.value.isDisabled === false)
  return { isBackup, copied: topics.filter(isCopied), tiered: topics.filter((one) => !isCopied(one) && isTiered(one)) }
}
