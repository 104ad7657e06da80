// Runs `milena serve` of this installation. The operating system closes the child's standard input however this process
// ends, and the child then shuts down (cli/parent.ts).

import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { type BrokerProcess, type BrokerProcessOptions, SUPERVISED_VARIABLE } from '../broker-process.ts'
import { realTimers } from './time.ts'

/** A broker hands over its partitions for at most 5 s, and then flushes its logs. */
const STOP_TIMEOUT_MS = 30_000
/** All other variables stay behind: KAFKA_* would configure the child, and others may hold the node's secrets. */
const INHERITED =
  /^(PATH|HOME|TZ|LANG|TMPDIR|TEMP|TMP|SYSTEMROOT|LD_LIBRARY_PATH|NODE_(EXTRA_CA_CERTS|COMPILE_CACHE))$/i
const READY = /^milena .* ready in \d+ ms$/
const FATAL = 'milena: '

export function startBrokerProcess({ directory, properties, onLine, onReady }: BrokerProcessOptions): BrokerProcess {
  const command = commandPath()
  if (!existsSync(command)) {
    const ended = Promise.resolve(`${command} is missing: instances need the milena package as it is installed`)
    return { ended, stop: () => {}, kill: () => {} }
  }
  const inherited = Object.entries(process.env).filter(([name]) => INHERITED.test(name))
  const child = spawn(process.execPath, [command, 'serve', `--data=${directory}`], {
    env: { ...Object.fromEntries(inherited), [SUPERVISED_VARIABLE]: '1' },
    // In a process group of its own, so that Ctrl-C reaches only the node, which stops it in order.
    detached: process.platform !== 'win32',
  })
  let fatal: string | undefined
  const ended = new Promise<string>((resolve) => {
    child.on('error', (error) => resolve(`its process cannot be started: ${error.message}`))
    child.on('close', (code, signal) => resolve(fatal ?? `its process ended with ${signal ?? `exit code ${code}`}`))
  })
  const kill = (): void => void child.kill('SIGKILL')
  // Without a pid the process was not created, and it may have no pipes.
  if (child.pid === undefined) return { ended, stop: () => {}, kill: () => {} }
  // A child that has ended makes the write fail, and `ended` says why.
  child.stdin.on('error', () => {})
  child.stdin.write(`${JSON.stringify(properties)}\n`)
  createInterface({ input: child.stdout }).on('line', (line) => {
    onLine(line)
    if (READY.test(line)) onReady()
  })
  createInterface({ input: child.stderr }).on('line', (line) => {
    onLine(line)
    if (line.startsWith(FATAL)) fatal ??= line.slice(FATAL.length)
  })
  const stop = (): void => {
    child.stdin.end()
    const timer = realTimers.after(STOP_TIMEOUT_MS, kill)
    void ended.then(() => timer.cancel())
  }
  return { ended, stop, kill }
}

/** Every built file lies in a folder beside that of the command. In the CommonJS build the module's URL is a path. */
function commandPath(): string {
  const url = import.meta.url
  const file = url.startsWith('file:') ? fileURLToPath(url) : url
  return join(dirname(file), file.endsWith('.ts') ? '../../cli/milena.mjs' : '../cli/milena.js')
}
