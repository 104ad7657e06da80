// Finds the program etcd, and runs it as a process that cannot outlive this one.

import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, dirname, isAbsolute, join } from 'node:path'
import { promisify } from 'node:util'
import type { LocalEtcd } from '../local-etcd.ts'
import { readLines } from './bounded-lines.ts'
import { killGroup, startFailure } from './broker-process.ts'

/** Some earlier releases cannot return more than 4 MiB through their JSON gateway. */
const MIN_VERSION = '3.4.23'
const VERSION_TIMEOUT_MS = 30_000

/**
 * Node cannot ask the kernel to end a child with its parent, so a shell watches its standard input. A line stops etcd
 * cleanly. The end of the input kills it, and the operating system closes that pipe however this process ends.
 */
const WATCHDOG = `exec 3<&0
"$@" 3<&- & member=$!
{ while read -r line; do kill $member; done; kill -9 $member; } <&3 & watcher=$!
wait $member; code=$?
kill -9 $watcher; wait; exit $code`

type Found = Awaited<ReturnType<LocalEtcd['findProgram']>>

/** The archive and the image have their etcd beside Node. */
export const findProgram: LocalEtcd['findProgram'] = (fits) => findOnPath([dirname(process.execPath)], fits)

export async function findOnPath(
  preferredDirectories: readonly string[] = [],
  fits?: (version: string) => boolean,
): Promise<Found> {
  const directories = [...preferredDirectories, ...(process.env['PATH'] ?? '').split(delimiter).filter(isAbsolute)]
  const paths = directories.map((one) => join(one, process.platform === 'win32' ? 'etcd.exe' : 'etcd'))
  let first: Found | undefined
  for (const path of new Set(paths.filter(existsSync))) {
    const found = await programAt(path)
    if (fits === undefined || ('version' in found && fits(found.version))) return found
    first ??= found
  }
  return first ?? { problem: 'etcd is not installed' }
}

async function programAt(path: string): Promise<Found> {
  try {
    const options = { env: etcdEnvironment(), timeout: VERSION_TIMEOUT_MS }
    const { stdout } = await promisify(execFile)(path, ['--version'], options)
    const version = /^etcd Version: (\d+\.\d+\.\d+)/m.exec(stdout)?.[1]
    if (version === undefined) return { problem: 'etcd --version failed' }
    const isOld = version.localeCompare(MIN_VERSION, 'en', { numeric: true }) < 0
    return isOld ? { problem: `etcd ${version} is older than ${MIN_VERSION}` } : { path, version }
  } catch (error) {
    return { problem: `etcd --version failed (${(error as Error).message.trim().split('\n').at(-1)})` }
  }
}

export const start: LocalEtcd['start'] = ({ path }, args, directory, onLine) => {
  let child: ChildProcessWithoutNullStreams
  try {
    // In a process group of its own, so that Ctrl-C reaches only the node, which needs etcd for its shutdown.
    const options = { cwd: directory, env: etcdEnvironment(), detached: true }
    child = spawn('/bin/sh', ['-c', WATCHDOG, 'milena-voter', path, ...args], options)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall !== 'spawn') throw error
    return { ended: Promise.resolve(startFailure(error as Error)), stop() {}, kill() {} }
  }
  const ended = new Promise<string>((resolve) => {
    child.on('error', (error) => resolve(startFailure(error)))
    child.on('close', (code, signal) => resolve(`its process ended with ${signal ?? `exit code ${code}`}`))
  })
  if (child.pid === undefined) return { ended, stop() {}, kill() {} }
  // Somebody has killed the shell, which then no longer watches etcd.
  child.on('exit', (_code, signal) => signal !== null && killGroup(child))
  // A shell that has ended makes the write fail, and `ended` says why.
  child.stdin.on('error', () => {})
  for (const output of [child.stdout, child.stderr]) readLines(output, onLine)
  const kill = () => {
    child.stdin.destroy()
    // The shell may have been stopped together with etcd.
    if (child.exitCode === null && child.signalCode === null) continueGroup(child.pid!)
  }
  return { ended, stop: () => void child.stdin.write('\n'), kill }
}

function continueGroup(leaderPid: number): void {
  try {
    process.kill(-leaderPid, 'SIGCONT')
  } catch (error) {
    // The group has just ended. macOS reports that as EPERM.
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}

/** The other variables stay behind: ETCD_* could open a port, and a proxy's would divert the members' traffic. */
function etcdEnvironment(): NodeJS.ProcessEnv {
  const isKept = ([name]: [string, unknown]) => /^(PATH|TZ|SYSTEMROOT|ETCD_UNSUPPORTED_ARCH)$/i.test(name)
  return Object.fromEntries(Object.entries(process.env).filter(isKept))
}
