// The brokers of instances and etcd outlive a killed node for a moment, and go on writing.

import { globSync, readlinkSync } from 'node:fs'
import { processFile } from '../../clients/instances/service.ts'
import { eventually } from '../../harness/until.ts'

/** Only for the sandbox, whose /proc lists only its own processes. `spared` is the name of a program. */
export async function endOrphans(spared?: string): Promise<void> {
  const isAlive = (pid: number) => processFile(pid, 'cmdline') !== '' && processFile(pid, 'comm').trim() !== spared
  const worksHere = (pid: number) => pid !== process.pid && readlinkSync(`/proc/${pid}/cwd`).startsWith(process.cwd())
  await eventually('the end of all orphans', () => {
    const orphans = globSync('[0-9]*', { cwd: '/proc' }).map(Number).filter(isAlive).filter(worksHere)
    for (const pid of orphans) process.kill(pid, 'SIGKILL')
    return orphans.length === 0
  })
}
