// Runs a case on what is always the same machine: it has its own ports, host name, disk and clock. So retention,
// delays, tokens and certificates never expire, and a fixture says nothing about the machine that has written it.
// Needs root, and Debian's faketime, iproute2 and xz-utils.

import { writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { buildEtcd } from '../../../scripts/etcd.ts'
import { Child } from '../../harness/child.ts'
import { CURRENT } from '../builds.ts'

/** A file system that ends with the sandbox. */
export const DISK = '/dev/shm'

/** The date lies long before any release, so that a check which reads the real clock fails at once. */
export const WRITTEN_AT = '2015-01-01T00:00:00Z'
export const CHECKED_AT = '2015-01-01T00:05:00Z'

const LIMIT_MS = 600_000
const NAMESPACES = ['--net', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc']
/** Instances want room for their quotas. The size is only a limit. */
const SET_UP = `ip link set lo up && hostname localhost && mount -t tmpfs -o size=200g tmpfs ${DISK} && exec "$@"`
const NODE_COMPILE_CACHE = join(CURRENT, 'node_modules', '.cache', 'milena-tests')

/**
 * A node starts the brokers of instances with process.execPath, but without its environment. In the processes that the
 * caller starts, that path becomes a script which sets the clock again.
 */
export function passClockToInstances(): void {
  const script = join(DISK, 'node')
  const clock = Object.entries(process.env).filter(([name]) => /^(LD_PRELOAD|FAKETIME)/.test(name))
  const variables = clock.map(([name, value]) => `${name}='${value}'`).join(' ')
  writeFileSync(script, `#!/bin/sh\n${variables} exec '${process.execPath}' "$@"\n`, { mode: 0o755 })
  process.env['NODE_OPTIONS'] = `--import=data:text/javascript,process.execPath='${script}'`
}

/** `words` are those of inside.ts. Rejects with the end of its output. */
export async function inSandbox(time: string, words: readonly string[]): Promise<void> {
  const clock = ['faketime', '-m', '--exclude-monotonic', time]
  const node = [process.execPath, '--conditions=milena-source', join(import.meta.dirname, 'inside.ts')]
  const PATH = dirname(buildEtcd().program) + delimiter + process.env['PATH']
  const env = {
    PATH,
    NODE_COMPILE_CACHE,
    TZ: 'UTC',
    TMPDIR: DISK,
    XDG_STATE_HOME: DISK,
    FAKETIME_FORCE_MONOTONIC_FIX: '0',
  }
  const child = new Child('unshare', [...NAMESPACES, 'sh', '-c', SET_UP, 'sh', ...clock, ...node, ...words], { env })
  if ((await child.exited(LIMIT_MS)) !== 0) throw new Error(child.lines.slice(-60).join('\n'))
}
