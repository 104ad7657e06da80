// Runs a command, kills it at its first change to a program or a master key on any server, and then runs it again.
//
//   node interrupted.ts SCRATCH CONTROL_GROUP COMMAND…     the first two are those of the fleet

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const POLL_MS = 20

const [scratch = '', group = '', command = '', ...args] = process.argv.slice(2)

const watched = readdirSync(scratch)
  .filter((name) => name.startsWith('server-'))
  .flatMap((id) => [
    join(scratch, id, 'root/etc/milena/master.key'),
    join(group, id, 'payload/system.slice/milena.service/cgroup.procs'),
  ])

function contentOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    // A control group that is removed during the read gives ENODEV.
    if (['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code!)) return ''
    throw error
  }
}

const state = () => watched.map(contentOf).join()

const before = state()
const first = spawn(command, args, { stdio: 'inherit' })
const watch = setInterval(() => state() !== before && first.kill('SIGKILL'), POLL_MS)
const [code, signal] = await once(first, 'exit')
clearInterval(watch)
if (signal === 'SIGKILL') process.stdout.write('The command was interrupted.\n')
process.exit((signal === 'SIGKILL' ? spawnSync(command, args, { stdio: 'inherit' }).status : code) ?? 1)
