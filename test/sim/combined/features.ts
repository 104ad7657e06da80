// The features from which a seed of the combined campaign draws, and the broker properties that turn them on.

import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { balancerProperties } from '../cluster/balancing.ts'
import { brokerProperties } from '../cluster/campaign.ts'
import { startCompacted } from '../cluster/compacted.ts'
import { startQueue } from '../cluster/queue.ts'
import { SEVERAL_DISKS } from '../cluster/stored-logs.ts'
import { tieringProperties } from '../tiered/setting.ts'

/** The chance of each. Those that cost the most CPU time are the rarest. Every pair of them is supported. */
export const FEATURES = {
  transactions: 0.3,
  compaction: 0.3,
  shareGroups: 0.25,
  queues: 0.25,
  delay: 0.3,
  encryption: 0.4,
  tiering: 0.3,
  backups: 0.15,
  restore: 0.3,
  mirror: 0.3,
  severalDisks: 0.4,
  directIo: 0.5,
  oldFormats: 0.4,
  etcd: 0.3,
  balancing: 0.25,
}

export type Feature = keyof typeof FEATURES
export type Features = Readonly<Record<Feature, boolean>>

export const FEATURE_NAMES = Object.keys(FEATURES) as Feature[]

/** If `only` names features, the run has exactly those. A restore brings backups with it. */
export function drawFeatures(random: SeededRandom, only: readonly string[]): Features {
  const isNamed = only.some((name) => name in FEATURES)
  const rows = FEATURE_NAMES.map((name) => {
    const isDrawn = random.chance(FEATURES[name])
    return [name, isNamed ? only.includes(name) : isDrawn]
  })
  const has: Features = Object.fromEntries(rows)
  return { ...has, backups: has.backups || has.restore }
}

export const hasBucket = (has: Features): boolean => has.tiering || has.backups

/** A backup without a master key leaves mirrors out. */
export const needsMasterKey = (has: Features): boolean => has.encryption || (has.mirror && has.backups)

/** They apply to the live cluster and to its rehearsals, so those of etcd are not among them. */
export function propertiesOf(has: Features, key: string | null, random: SeededRandom): Record<string, string> {
  return {
    ...brokerProperties(random),
    ...replicationDefaults(3),
    ...(has.compaction && startCompacted.properties),
    ...(has.balancing && balancerProperties(random)),
    ...(has.queues && startQueue.properties),
    ...(hasBucket(has) && tieringProperties(random)),
    ...(has.backups && { 'milena.backup.enable': 'true', 'remote.log.manager.task.interval.ms': '1000' }),
    ...(has.backups && random.chance(0.4) && { 'milena.backup.retention.ms': '3000' }),
    ...(key !== null && { 'milena.encryption.key': key }),
    ...(has.severalDisks && { 'log.dirs': SEVERAL_DISKS.join() }),
    'milena.encryption.enable': String(has.encryption),
    'milena.direct.io.enable': String(has.directIo),
    'milena.scrub.period.ms': '15000',
    'unclean.leader.election.interval.ms': '500',
  }
}
