// Finds the etcd that a voter runs, or says how to get one.

import type { Host } from '../../host/host.ts'
import { ConfigError } from './options.ts'

const GET_ETCD =
  "For production, use Milena's archive or image, which contain it. To try Milena out, put etcd 3.4.23 or later " +
  'on the PATH, for example with apt install etcd-server or brew install etcd'

/** Rejects with ConfigError. */
export async function findEtcd({ openLocalEtcd }: Host) {
  if (process.platform === 'win32') throw new ConfigError('several voters need Unix sockets, which Windows lacks')
  if (openLocalEtcd === undefined) throw new ConfigError('several voters need data on a disk: set log.dirs')
  const etcd = await openLocalEtcd()
  const program = await etcd.findProgram()
  if ('problem' in program) throw new ConfigError(`each voter runs etcd, but ${program.problem}. ${GET_ETCD}`)
  return { etcd, program }
}
