// Reaches the etcd member of a real voter, as the user of its node can. Linux only.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../harness.ts'

/** `directory` is the voter's data directory. undefined while it runs no member. */
export function memberPidOf(directory: string): number | undefined {
  const isMember = (pid: string) => {
    try {
      const [program, ...words] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
      return program!.endsWith('/etcd') && words.some((word) => word.includes(join(directory, 'milena-quorum')))
    } catch {
      return false // The process has ended meanwhile.
    }
  }
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && isMember(name))
    .map(Number)[0]
}

/** Calls a path of etcd's JSON gateway at the member's socket. */
export async function callMember(directory: string, path: string, body = {}) {
  const words = ['-sSf', '-m', '20', '--unix-socket', `/proc/${memberPidOf(directory)}/cwd/client:0`, '-d', '@-']
  return JSON.parse(await run('curl', [...words, `http://localhost/v3/${path}`], { input: JSON.stringify(body) }))
}
