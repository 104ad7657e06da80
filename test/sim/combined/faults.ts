// The faults that apply to a run's features. Most of them strike while an operator's command is under way.

import { type Choices, FAULTS, FAULTS_WITH_ETCD, narrowed } from '../cluster/campaign.ts'
import type { Fault } from '../cluster/faults.ts'
import { refusedTopics } from '../tiered/bucket-faults.ts'
import { faultsWithBucket } from '../tiered/campaign.ts'
import { COMMANDS } from './commands.ts'
import { hasBucket } from './features.ts'
import type { CombinedStage } from './stage.ts'

export const FAULT_ROWS = {
  ...FAULTS_WITH_ETCD,
  ...faultsWithBucket(true),
  ...COMMANDS,
  refusedTopics,
  separation: null,
  sourceOutage: null,
}

export function drawFaults(stage: CombinedStage, ofMirror: Choices<Fault>, only: readonly string[]): Choices<Fault> {
  const { cluster, has, random, pace } = stage
  const all: Record<string, readonly [number, Fault]> = {
    ...(has.etcd ? FAULTS_WITH_ETCD : FAULTS),
    ...(hasBucket(has) && faultsWithBucket(has.etcd)),
    ...(has.backups && { refusedTopics: [4, refusedTopics] }),
    ...ofMirror,
  }
  // The checkers of restore points compare a point's time with the clients' clock.
  if (has.backups) delete all['clockJump']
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
      return await fault(target)
    }
  const rows = Object.entries(narrowed(all, only) ?? all)
  return Object.fromEntries(rows.map(([name, [weight, fault]]) => [name, [weight, afterCommand(fault)]]))
}
