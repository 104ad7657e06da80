// Notes which functions a test process runs. record.ts preloads this, and reads the file that PROBE_OUTPUT names.
//
// A simulation may never yield to the event loop, so a worker thread enforces the limit on CPU time. The inspector
// interrupts the main thread to answer the worker.

import { writeFileSync } from 'node:fs'
import { type Profiler, Session } from 'node:inspector'
import { isMainThread, Worker, workerData } from 'node:worker_threads'

export interface Probed {
  readonly cpuSeconds: number
  /** For the URL of each module, the names of the functions that have run. */
  readonly functions: Record<string, string[]>
}

const WATCHER = 'watcher of the CPU time'
const POLL_MS = 100
/** A test that mostly waits is ended after this many times its limit. */
const WALL_TIME_FACTOR = 20

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function save(output: string, scripts: readonly Profiler.ScriptCoverage[]): void {
  const functions = scripts.map(({ url, functions }) => [
    url,
    functions.filter(({ ranges }) => ranges[0]!.count > 0).map(({ functionName }) => functionName),
  ])
  writeFileSync(output, JSON.stringify({ cpuSeconds: cpuSeconds(), functions: Object.fromEntries(functions) }))
}

const session = new Session()
const saveAnd = (output: string, next: () => void) =>
  session.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error) throw error
    save(output, coverage.result)
    next()
  })

function startCoverage(): void {
  session.post('Profiler.enable')
  // Counting the calls would turn the optimizing compiler off.
  session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: false })
}

if (isMainThread && process.env['PROBE_OUTPUT'] !== undefined) {
  const { PROBE_OUTPUT: output, PROBE_CPU_SECONDS: limit } = process.env
  // The processes that a test starts must not overwrite the result.
  delete process.env['PROBE_OUTPUT']
  session.connect()
  startCoverage()
  process.on('exit', () => saveAnd(output, () => {}))
  new Worker(new URL(import.meta.url), { execArgv: [], workerData: { role: WATCHER, output, limit } }).unref()
} else if (workerData?.role === WATCHER) {
  // The test leads a process group, which includes the servers that it has started.
  const end = () => process.kill(-process.pid, 'SIGKILL')
  let isOver = false
  setInterval(() => {
    if (isOver || Math.max(cpuSeconds(), process.uptime() / WALL_TIME_FACTOR) < Number(workerData.limit)) return
    isOver = true
    session.connectToMainThread()
    startCoverage()
    saveAnd(workerData.output, end)
  }, POLL_MS)
}
