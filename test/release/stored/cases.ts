// The cases, by the names of their fixtures.

import { backup, instanceBackup, tiered } from './buckets.ts'
import { dynamicVoters, etcdCluster, grown, recoveredEtcd, voters } from './clusters.ts'
import { declared } from './declared.ts'
import { attempts, groupLimits, jobControls, priorities, reminders } from './jobs.ts'
import { cleanStop, compactedInlet, erased, killed, powerFailure, service } from './node-data.ts'
import { initDirectory, mirror, recovered, strayLog } from './operator-data.ts'
import { results } from './results.ts'
import { signOn } from './sign-on.ts'
import type { Case } from './turns.ts'

export const CASES: Readonly<Record<string, Case>> = {
  'clean-stop': cleanStop,
  killed,
  'power-failure': powerFailure,
  grown,
  service,
  'etcd-cluster': etcdCluster,
  attempts,
  tiered,
  'init-directory': initDirectory,
  backup,
  mirror,
  recovered,
  'recovered-etcd': recoveredEtcd,
  'stray-log': strayLog,
  erased,
  'compacted-inlet': compactedInlet,
  'instance-backup': instanceBackup,
  declared,
  'job-controls': jobControls,
  results,
  'group-limits': groupLimits,
  'sign-on': signOn,
  voters,
  'dynamic-voters': dynamicVoters,
  reminders,
  priorities,
}
