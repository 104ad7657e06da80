// A secured deployment with the day's topics, on which a load runs beside the bystander.

import { globSync, readFileSync } from 'node:fs'
import { run } from '../../test/clients/harness.ts'
import { Child, tail } from '../../test/harness/child.ts'
import { type Deployment, deploy } from '../compare/deployment.ts'
import { writeBackDirtyPages } from '../prepare.ts'
import { cpuSeconds } from '../sampler.ts'
import type { Figures } from '../statistics.ts'
import type { Case, Part, Side } from './cases.ts'

const SETTINGS = [
  'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
  'inter.broker.listener.name=PLAINTEXT',
  'sasl.enabled.mechanisms=SCRAM-SHA-256',
  'listener.name.ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;',
  'socket.listen.backlog.size=1024',
  // Compaction and retention must happen within a round.
  'log.cleaner.backoff.ms=1000',
  'log.retention.check.interval.ms=10000',
  'log.segment.delete.delay.ms=0',
]
const PART_LIMIT_MS = 600_000

export class Stage {
  readonly deployment: Deployment
  readonly #program: string
  readonly #arguments: readonly string[]

  /** The caller disposes of the deployment. */
  static async start(program: string, { nodes, rate }: Case, side: Side, seconds: number): Promise<Stage> {
    const deployment = await deploy(side.kind, nodes, { settings: SETTINGS, checkout: side.checkout })
    return new Stage(deployment, program, [seconds, side.partitions, rate].map(String))
  }

  private constructor(deployment: Deployment, program: string, args: readonly string[]) {
    this.deployment = deployment
    this.#program = program
    this.#arguments = args
  }

  async setUp(parts: readonly Part[]): Promise<void> {
    await this.#play(['user'], this.deployment.addresses[0])
    await this.#play(['setup'])
    if (parts.includes('replay')) await this.#play(['archive'])
  }

  /** Times are in ms. Rejects if a record or request has failed. */
  async measure(part: Part): Promise<Figures> {
    await writeBackDirtyPages()
    for (const file of part === 'replay' ? globSync(`${this.deployment.root}/*/archive-*/*.log`) : []) {
      await run('dd', [`if=${file}`, 'iflag=nocache', 'count=0'])
    }
    const { cpu, figures } = await this.#play(['bystander', part])
    const load = Object.entries(figures[1]!).map(([name, value]) => [`load ${name}`, value])
    return { ...figures[0], cpu, ...Object.fromEntries(load) }
  }

  /** Only three nodes of Milena keep a log that tells this. */
  countFencings(): number {
    const logs = globSync(`${this.deployment.root}/node?.log`).map((file) => readFileSync(file, 'utf8'))
    return logs.join('').split('broker is fenced').length - 1
  }

  async #play(parts: readonly string[], address = this.deployment.tls.address) {
    const { pids, tls } = this.deployment
    const cpuMs = () => pids.reduce((total, pid) => total + cpuSeconds(pid) * 1000, 0)
    const players = parts.map((part) => {
      // A load runs at a low priority, because its own use of the shared cores is not what is measured.
      const args = ['-n', part === 'bystander' ? '0' : '10', this.#program, address, part, ...this.#arguments]
      return new Child('nice', args, { env: { SSL_CERT_FILE: tls.caFile } })
    })
    try {
      for (const player of players) await player.printed(/^ready$/, PART_LIMIT_MS)
      const before = cpuMs()
      for (const player of players) player.kill('SIGUSR1')
      const figures = await Promise.all(players.map(figuresOf))
      return { cpu: Math.round(cpuMs() - before), figures }
    } finally {
      for (const player of players) player.kill('SIGKILL')
    }
  }
}

async function figuresOf(player: Child): Promise<Figures> {
  if ((await player.exited(PART_LIMIT_MS)) !== 0) throw new Error(`a load has failed:\n${tail(player.lines)}`)
  const { failed, ...figures }: Figures = JSON.parse(player.lines.at(-1)!)
  if (failed !== 0) throw new Error(`${failed} records or requests of a load have failed`)
  return figures
}
