// Runs a real client and measures a window of its steady state, which excludes its start, its group's first rebalance
// and its own warm-up from both the throughput and the broker's CPU time.
//
// Each client is a program with the same contract:
//
//   PROGRAM produce|consume|queue BOOTSTRAP TOPIC GROUP [CA_FILE]
//
// It runs until it is killed, and prints `progress MILLISECONDS RECORDS` about every 20 ms: its monotonic clock, and
// how many records were acknowledged by the broker (produce), received (consume), or accepted with the broker's
// confirmation (queue). It exits at the first error that its library reports. Values are 1,024 random bytes, so that
// franz-go's default compression does not change what reaches the disk. Only Java and franz-go take a CA_FILE, and only
// Java has `queue`.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../../test/clients/cache.ts'
import { run } from '../../test/clients/harness.ts'
import { jars } from '../../test/clients/java/kafka.ts'
import { python } from '../../test/clients/python/suite.ts'
import { Child } from '../../test/harness/child.ts'
import { cpuSeconds, resetPeak, residentSize } from '../sampler.ts'
import type { Figures } from '../statistics.ts'
import { type Client, RECORD_SIZE } from './cases.ts'

export type Command = readonly [command: string, ...args: string[]]

/** A phase ends at whichever comes first. */
export interface Limit {
  readonly seconds: number
  readonly records: number
}

export interface Phases {
  /** Its time counts from the first record. */
  readonly warmUp: Limit
  /** Its time counts from the end of the warm-up; its records include those of the warm-up. */
  readonly end: Limit
}

/** How much longer than its measurement a client may run. */
const RUN_LIMIT_MS = 180_000
/** What Child reports for a process that a signal has ended. */
const KILLED = 128
const sources = join(import.meta.dirname, 'clients')

/** Needs the package registries the first time. */
export async function buildClient(client: Client): Promise<Command> {
  const built = join(cacheDir(), 'bench-clients')
  mkdirSync(built, { recursive: true })
  switch (client) {
    case 'java': {
      const classPath = ['-cp', `${built}:${await jars('streams')}/*`]
      await run('javac', ['-J-XX:TieredStopAtLevel=1', ...classPath, '-d', built, join(sources, 'Throughput.java')])
      return ['java', '-Xmx512M', ...classPath, 'Throughput']
    }
    case 'librdkafka':
      return [await python(), '-u', join(sources, 'throughput.py')]
    case 'franz-go':
      return [await buildGoProgram('throughput')]
    case 'franz-go-16k':
      return ['env', 'MAX_BATCH_BYTES=16384', ...(await buildClient('franz-go'))]
    case 'franz-go-128k':
      return ['env', 'MAX_BATCH_BYTES=131072', ...(await buildClient('franz-go'))]
    case 'kafkajs':
      return [process.execPath, '--no-warnings', join(sources, 'kafkajs.ts')]
  }
}

/** `name` is a folder of test/clients/go. Resolves to the program's path. */
export async function buildGoProgram(name: string): Promise<string> {
  const program = join(cacheDir(), 'bench-clients', name)
  const cwd = join(import.meta.dirname, '..', '..', 'test', 'clients', 'go')
  await run('go', ['build', '-o', program, `./${name}`], { cwd, timeoutMs: 600_000 })
  return program
}

interface Sample {
  readonly seconds: number
  readonly records: number
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)

/** `pids` are the processes whose CPU time and memory count. Rejects if the client ends or stalls. */
export async function measureClient([command, ...args]: Command, pids: readonly number[], phases: Phases) {
  const child = new Child(command, args)
  const brokerCpuSeconds = () => sum(pids.map((pid) => cpuSeconds(pid)))
  let firstSeconds: number | undefined
  let previousRecords = 0
  let start: (Sample & { readonly cpuSeconds: number }) | undefined
  let figures: Figures | undefined
  const onSample = ({ seconds, records }: Sample) => {
    firstSeconds ??= seconds
    if (start === undefined) {
      if (seconds - firstSeconds < phases.warmUp.seconds && records < phases.warmUp.records) return
      if (records >= phases.end.records) throw new Error('no records are left after the warm-up: raise --scale')
      for (const pid of pids) resetPeak(pid)
      start = { seconds, records, cpuSeconds: brokerCpuSeconds() }
    } else if (seconds - start.seconds >= phases.end.seconds || records >= phases.end.records) {
      const bytes = (records - start.records) * RECORD_SIZE
      figures = {
        'MB/s': bytes / 1e6 / (seconds - start.seconds),
        'CPU s/GB': ((brokerCpuSeconds() - start.cpuSeconds) * 1e9) / bytes,
        'peak MB': sum(pids.map((pid) => residentSize(pid, 'VmHWM'))) / 1e6,
      }
      child.kill('SIGKILL')
    }
  }
  let failure: unknown
  child.onLine = (line) => {
    const [word, ms, records] = line.split(' ')
    // Acknowledgements come in bursts, so the window begins and ends only where the count has just changed.
    if (word !== 'progress' || figures !== undefined || !(Number(records) > previousRecords)) return
    previousRecords = Number(records)
    try {
      onSample({ seconds: Number(ms) / 1000, records: Number(records) })
    } catch (error) {
      failure ??= error
      child.kill('SIGKILL')
    }
  }
  const exitCode = await child.exited(phases.end.seconds * 1000 + RUN_LIMIT_MS)
  if (failure !== undefined) throw failure
  if (figures !== undefined && exitCode === KILLED) return figures
  const output = child.lines.filter((line) => !line.startsWith('progress ')).slice(0, 20)
  throw new Error(`the client has ended with code ${exitCode}: ${output.join(' ')}`)
}
