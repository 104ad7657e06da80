// The instances of copier.py in power-failure.ts, and the check that each has copied every record exactly once.

import { join } from 'node:path'
import { coordinatorPartition } from '../../../broker/coordinator/runtime/coordinator-runtime.ts'
import { until } from '../../harness/until.ts'
import { run, sleep } from '../harness.ts'
import { python } from '../python/suite.ts'
import { kcatOptions } from './access.ts'
import { assertNone } from './history.ts'
import { loopback } from './network.ts'
import { type MonitoredNode, Server } from './servers.ts'

export const COPIES = 'copies'
/** Of each coordinator's topic, as in TEST_PROPERTIES. */
const PARTITION_COUNT = 3
/** Longer than librdkafka's transaction.timeout.ms, for which an abandoned transaction may hide later ones. */
const RESUME_LIMIT_MS = 100_000
const STACK_WAIT_MS = 500

function keyOn(partition: number, prefix: string): string {
  const keys = Array.from({ length: 10 }, (_, suffix) => `${prefix}-${suffix}`)
  return keys.find((key) => coordinatorPartition(key, PARTITION_COUNT) === partition)!
}

export class Copiers {
  /** Each is named after its group. Its log has librdkafka's debug output. */
  readonly processes: readonly Server[]
  readonly #input: string

  /** One copier for each pair of coordinators. Their timeouts differ, so they give up at different times of a fault. */
  static async create(root: string, nodes: readonly MonitoredNode[], input: string): Promise<Copiers> {
    const program = [await python(), join(import.meta.dirname, 'copier.py'), nodes.map(({ address }) => address).join()]
    const processes = Array.from({ length: PARTITION_COUNT ** 2 }, (_, index) => {
      const name = keyOn(index % PARTITION_COUNT, `copier-${index}`)
      const transactionalId = keyOn(Math.floor(index / PARTITION_COUNT), `producer-${index}`)
      const command = [...program, input, COPIES, name, transactionalId, String(2 + index)]
      return new Server({ name, root, machine: loopback, command, readyLine: /^copier\|.*\|committed/ })
    })
    return new Copiers(processes, input)
  }

  private constructor(processes: readonly Server[], input: string) {
    this.processes = processes
    this.#input = input
  }

  /** Nothing may write to the input meanwhile. If a copier stalls, all logs end with their program's stack. */
  async check(at: readonly MonitoredNode[]): Promise<void> {
    const inputs = await committedValues(at, this.#input)
    const expected = this.processes.flatMap(({ name }) => inputs.map((value) => `${name} ${value}`))
    let copies: string[] = []
    let missing = expected
    const isComplete = async () => {
      copies = await committedValues(at, COPIES)
      const copied = new Set(copies)
      missing = expected.filter((value) => !copied.has(value))
      return missing.length === 0
    }
    try {
      await until('every record is copied', isComplete, { limitMs: RESUME_LIMIT_MS, pollMs: 1000 })
    } catch (error) {
      for (const pid of this.processes.flatMap(({ pids }) => pids)) process.kill(pid, 'SIGUSR1')
      await sleep(STACK_WAIT_MS)
      throw new Error(`${error}; behind: ${[...new Set(missing.map((value) => value.split(' ')[0]))].join(', ')}`)
    }
    const unseen = new Set(expected)
    assertNone(
      'copies are duplicates, or have no input',
      copies.filter((value) => !unseen.delete(value)),
    )
  }
}

async function committedValues(at: readonly MonitoredNode[], topic: string): Promise<string[]> {
  const brokers = kcatOptions({ addresses: at.map(({ address }) => address) })
  const words = ['-C', '-t', topic, '-e', '-q', '-X', 'isolation.level=read_committed', '-f', 'value %s\n']
  return (await run('kcat', [...brokers, ...words])).match(/(?<=^value ).*/gm) ?? []
}
