// The faults that apply to a run's features. Most of them strike while an operator's command is under way.

import { crashedMerge } from '../backup/merges.ts'
import { ALL_FAULTS, type Choices, faultsOf, narrowed } from '../cluster/campaign.ts'
import type { Fault } from '../cluster/faults.ts'
import { sickMedium } from '../cluster/sick-medium.ts'
import { SEVERAL_DISKS } from '../cluster/stored-logs.ts'
import { refusedTopics } from '../tiered/bucket-faults.ts'
import { faultsWithBucket } from '../tiered/setting.ts'
import { startUnclean, uncleanElection } from '../tiered/unclean.ts'
import { COMMANDS } from './commands.ts'
import { hasBucket } from './features.ts'
import type { Mirror } from './mirror.ts'
import type { CombinedStage } from './stage.ts'

const DISK_ERRORS = /input\/output error|its log cannot be loaded yet.*KAFKA_STORAGE_ERROR/

/** The disk without the metadata fails every call. A broker uses a failed directory again only after a restart. */
const failedDisk: Fault = ({ cluster, random }) => {
  const id = random.pick(cluster.nodeIds)
  const medium = cluster.node(id).disk.mount(SEVERAL_DISKS[1]!)
  cluster.note(`the second disk of node ${id} fails`)
  cluster.faultyDiskIds.add(id)
  cluster.expectErrors(id, DISK_ERRORS)
  medium.fault = () => 'failed'
  return () => {
    medium.fault = null
    cluster.takeDown(id, 'crash')
  }
}

export const FAULT_ROWS = {
  ...ALL_FAULTS,
  ...faultsWithBucket({}),
  ...COMMANDS,
  refusedTopics,
  crashedMerge,
  failedDisk,
  sickMedium,
  uncleanElection,
  separation: null,
  sourceFault: null,
}

export function drawFaults(stage: CombinedStage, mirror: Mirror | null, only: readonly string[]): Choices<Fault> {
  const { cluster, has, random, pace } = stage
  const ofCluster = stage.isDisaster ? {} : faultsOf(stage.backend)
  const all: Record<string, readonly [number, Fault]> = {
    // The unclean stream commits records that have one copy, so its files must not be damaged.
    ...(stage.startStream === startUnclean ? { uncleanElection: [30, uncleanElection] } : ofCluster),
    ...(hasBucket(has) && faultsWithBucket(stage.backend)),
    ...(has.backups && { refusedTopics: [stage.isDisaster ? 10 : 4, refusedTopics], crashedMerge: [8, crashedMerge] }),
    ...(has.severalDisks && { failedDisk: [6, failedDisk], sickMedium: [8, sickMedium] }),
    ...mirror?.faults,
  }
  const isNamed = only.some((name) => name in COMMANDS)
  const commands = Object.entries(COMMANDS).filter(
    ([name, [needs]]) =>
      (needs === null || has[needs]) && (isNamed ? only.includes(name) : random.chance(needs ? 0.8 : 0.4)),
  )
  const afterCommand =
    (fault: Fault): Fault =>
    async (target) => {
      if (commands.length > 0 && random.chance(0.7)) {
        const [name, [, send]] = random.pick(commands)
        cluster.note(`operator: ${name}`)
        send(target)
        await pace.burst(random.between(0, 400))
      }
      await mirror?.aimAtPromotion()
      return await fault(target)
    }
  const rows = Object.entries(narrowed(all, only) ?? all)
  return Object.fromEntries(rows.map(([name, [weight, fault]]) => [name, [weight, afterCommand(fault)]]))
}
