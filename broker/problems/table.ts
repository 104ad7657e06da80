// Everything that can be wrong. The list of problems, its metric and the runbook are derived from this table.
//
// A check is a file in checks/:
//
//   export const clock = check({
//     what: 'the clock',
//     conditions: { clock_wrong: { severity: 'warning', title: 'A clock is wrong', meaning: '…', remedy: '…' } },
//     start: ({ nodeId, clockWatch }) =>
//       function* () {
//         if (clockWatch.isAlarmed) yield { name: 'clock_wrong', subject: nodeSubject(nodeId) }
//       },
//   })
//
// A condition that can cause others says what it `breaks`, and one that can be a symptom says what it `needs`.

import { addresses } from './checks/addresses.ts'
import { brokers } from './checks/brokers.ts'
import { bucket } from './checks/bucket.ts'
import { clientState } from './checks/client-state.ts'
import { crashes } from './checks/crashes.ts'
import { damage } from './checks/damage.ts'
import { disks } from './checks/disks.ts'
import { erasure } from './checks/erasure.ts'
import { evictions } from './checks/evictions.ts'
import { fencing } from './checks/fencing.ts'
import { groupDenials } from './checks/group-denials.ts'
import { groups } from './checks/groups.ts'
import { jobs } from './checks/jobs.ts'
import { loneStart } from './checks/lone-start.ts'
import { machine } from './checks/machine.ts'
import { mirrors } from './checks/mirrors.ts'
import { newerMetadata } from './checks/newer-metadata.ts'
import { openInstances } from './checks/open-instances.ts'
import { partitions } from './checks/partitions.ts'
import { queueStorage } from './checks/queue-storage.ts'
import { quotas } from './checks/quotas.ts'
import { refusals } from './checks/refusals.ts'
import { replication } from './checks/replication.ts'
import { schedules } from './checks/schedules.ts'
import { schemas } from './checks/schemas.ts'
import { security } from './checks/security.ts'
import { transactions } from './checks/transactions.ts'
import { uncommitted } from './checks/uncommitted.ts'
import { voters } from './checks/voters.ts'
import { copies, holds, reassignments } from './checks/waits.ts'
import type { Check } from './condition.ts'

/** Problems of one severity are listed in this order, so the more basic ones come first. */
export const CHECKS: readonly Check[] = [
  newerMetadata,
  voters,
  addresses,
  brokers,
  loneStart,
  crashes,
  fencing,
  disks,
  partitions,
  damage,
  replication,
  bucket,
  mirrors,
  security,
  groupDenials,
  openInstances,
  machine,
  reassignments,
  copies,
  holds,
  erasure,
  jobs,
  queueStorage,
  schedules,
  clientState,
  schemas,
  refusals,
  quotas,
  evictions,
  transactions,
  groups,
  uncommitted,
]
