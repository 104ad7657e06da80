// Runs `milena serve` of this installation. The operating system closes the child's standard input however this process
// ends, and the child then shuts down (cli/parent.ts).

import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type BrokerProcess,
  type BrokerProcessOptions,
  HEARTBEAT_PREFIX,
  heapFullReason,
  SUPERVISED_VARIABLE,
} from '../broker-process.ts'
import { readLines } from './bounded-lines.ts'
import { realTimers } from './time.ts'

/** A broker hands over its partitions for at most 5 s, and then flushes its logs. */
const STOP_TIMEOUT_MS = 30_000
/** All other variables stay behind: KAFKA_* would configure the child, and others may hold the node's secrets. */
const INHERITED =
  /^(PATH|HOME|TZ|LANG|TMPDIR|TEMP|TMP|SYSTEMROOT|LD_LIBRARY_PATH|NODE_(EXTRA_CA_CERTS|COMPILE_CACHE))$/i
/** With these, `systemd-run --user` finds its manager. */
const INHERITED_BY_WRAPPER = /^(XDG_RUNTIME_DIR|DBUS_SESSION_BUS_ADDRESS)$/
/** A broker with a bucket finds its keys and its proxy as the node does. */
const INHERITED_FOR_BUCKET = /^(AWS_.*|USERPROFILE|(HTTPS?|NO)_PROXY|NODE_USE_ENV_PROXY)$/i
/** A core gets what these say among its properties. */
const CONFIGURES_NODE = /^(KAFKA_.*|CLUSTER_ID|MILENA_SECRET_ARGUMENTS)$/i
const HEAP_OPTION = /^--max[-_]old[-_]space[-_]size=/
const READY = /^milena .* ready in \d+ ms$/
const FATAL = 'milena: '
const HEAP_IS_FULL = /^FATAL ERROR: .*JavaScript heap out of memory/
/** The reason is stored in the catalog. */
const MAX_REASON_LENGTH = 1000
const MEBIBYTE = 1024 * 1024

export function startBrokerProcess(options: BrokerProcessOptions): BrokerProcess {
  const { directory, properties, wrapper, heapSize, onLine, onHeartbeat, onReady } = options
  const command = commandPath()
  if (!existsSync(command)) {
    const ended = Promise.resolve(
      `${command} is missing: instances and cores need the milena package as it is installed`,
    )
    return neverStarted(ended)
  }
  const isInherited = (name: string) =>
    heapSize === null
      ? !CONFIGURES_NODE.test(name)
      : INHERITED.test(name) ||
        (wrapper.length > 0 && INHERITED_BY_WRAPPER.test(name)) ||
        ('milena.remote.url' in properties && INHERITED_FOR_BUCKET.test(name))
  const inherited = Object.entries(process.env).filter(([name]) => isInherited(name))
  const heapOptions =
    heapSize === null
      ? process.execArgv.filter((word) => HEAP_OPTION.test(word))
      : [`--max-old-space-size=${Math.floor(heapSize / MEBIBYTE)}`]
  const words = [...wrapper, process.execPath, ...heapOptions, command, 'serve', `--data=${directory}`]
  let child: ChildProcessWithoutNullStreams
  try {
    child = spawn(words[0]!, words.slice(1), {
      env: { ...Object.fromEntries(inherited), [SUPERVISED_VARIABLE]: '1' },
      // In a process group of its own, so that Ctrl-C reaches only the node, which stops it in order.
      detached: process.platform !== 'win32',
    })
  } catch (error) {
    // Node throws most errors of the system call, such as ENOMEM, and emits only a few.
    if ((error as NodeJS.ErrnoException).syscall !== 'spawn') throw error
    return neverStarted(Promise.resolve(startFailure(error as Error)))
  }
  let fatal: string | undefined
  const ended = new Promise<string>((resolve) => {
    child.on('error', (error) => resolve(startFailure(error)))
    child.on('close', (code, signal) => resolve(fatal ?? `its process ended with ${signal ?? `exit code ${code}`}`))
  })
  // Without a pid the process was not created, and it may have no pipes.
  if (child.pid === undefined) return neverStarted(ended)
  let hasClosed = false
  child.on('close', () => {
    hasClosed = true
  })
  const kill = (): void => {
    if (!hasClosed) killGroup(child)
  }
  // A child that has ended makes the write fail, and `ended` says why.
  child.stdin.on('error', () => {})
  const send = (values: typeof properties): void => void child.stdin.write(`${JSON.stringify(values)}\n`)
  send(properties)
  readLines(child.stdout, (line) => {
    if (line.startsWith(HEARTBEAT_PREFIX)) {
      const [turnCount = 0, cpuMs = 0, residentSize = 0] = line.slice(HEARTBEAT_PREFIX.length).split(' ').map(Number)
      onHeartbeat({ turnCount, cpuMs, residentSize })
      return
    }
    onLine(line)
    if (READY.test(line)) onReady()
  })
  readLines(child.stderr, (line) => {
    onLine(line)
    if (line.startsWith(FATAL)) fatal ??= line.slice(FATAL.length, MAX_REASON_LENGTH)
    if (HEAP_IS_FULL.test(line)) fatal ??= heapSize === null ? 'its heap was full' : heapFullReason(heapSize)
  })
  const stop = (): void => {
    child.stdin.end()
    const timer = realTimers.after(STOP_TIMEOUT_MS, kill)
    void ended.then(() => timer.cancel())
  }
  return { ended, renew: send, stop, kill }
}

export const startFailure = ({ message }: Error): string => `its process cannot be started: ${message}`

const neverStarted = (ended: Promise<string>): BrokerProcess => ({ ended, renew() {}, stop() {}, kill() {} })

/** A wrapper may have started the broker as a child of its own. */
export function killGroup(child: ChildProcess): void {
  child.kill('SIGKILL')
  if (process.platform === 'win32') return
  try {
    process.kill(-child.pid!, 'SIGKILL')
  } catch (error) {
    // The group is empty, or the wrapper has changed its user. The closed pipes then end the broker (cli/heartbeat.ts).
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
  for (const pipe of child.stdio) pipe?.destroy()
}

/** Every built file lies in a folder beside that of the command. In the CommonJS build the module's URL is a path. */
function commandPath(): string {
  const url = import.meta.url
  const file = url.startsWith('file:') ? fileURLToPath(url) : url
  return join(dirname(file), file.endsWith('.ts') ? '../../cli/milena.mjs' : '../cli/milena.js')
}
