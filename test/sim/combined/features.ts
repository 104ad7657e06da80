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
  /** Of the runs beyond the model of faults, because its topic has two replicas. */
  oldFormats: 0.7,
  balancing: 0.25,
}

export type Feature = keyof typeof FEATURES
export type Features = Readonly<Record<Feature, boolean>>

export const FEATURE_NAMES = Object.keys(FEATURES) as Feature[]

/** The row `disaster` spends a run on backups and their restore. Only these features vary in it. */
const IN_DISASTER: Partial<Record<Feature, number>> = {
  transactions: 0.6,
  queues: 0.2,
  encryption: 0.3,
}

/** If `only` names features, the run has exactly those. A restore brings backups with it. */
export function drawFeatures(random: SeededRandom, only: readonly string[], isWithinModel: boolean): Features {
  const isNamed = only.some((name) => name in FEATURES)
  const chances = only.includes('disaster') ? IN_DISASTER : { ...FEATURES, ...(isWithinModel && { oldFormats: 0 }) }
  const rows = FEATURE_NAMES.map((name) => {
    const isDrawn = random.chance(chances[name] ?? 0)
    return [name, isNamed ? only.includes(name) : isDrawn]
  })
  const has: Features = Object.fromEntries(rows)
  const restore = has.restore || only.includes('disaster')
  return { ...has, restore, backups: has.backups || restore }
}

export const hasBucket = (has: Features): boolean => has.tiering || has.backups

/** A restore point without a master key leaves mirrors out. */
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
    'milena.scrub.period.ms': '15000',
    'unclean.leader.election.interval.ms': '500',
  }
}

/** After a disaster, the nodes would delete all records at once if the topics did not keep the lost nodes' setting. */
export const RETENTION = { lost: { 'log.retention.ms': '-1' }, restored: { 'log.retention.ms': '1000' } }

/** The properties that the row `disaster` adds. Without `isBackup`, only tiered topics are in the bucket. */
export function disasterProperties(random: SeededRandom, isBackup: boolean): Record<string, string> {
  return {
    ...RETENTION.lost,
    'remote.log.manager.task.interval.ms': random.pick(['500', '1000']),
    'log.cleaner.backoff.ms': random.pick(['100', '500']),
    'milena.erasure.delay.ms': '200',
    // No fault loses an object, so a loss that the check reports fails the run as an unexplained error.
    'milena.backup.check.read.interval.ms': '5000',
    'milena.backup.enable': String(isBackup),
    ...((!isBackup || random.chance(0.15)) && { 'milena.backup.retention.ms': random.pick(['0', '3000']) }),
  }
}
