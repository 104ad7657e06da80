// npm run bench -- jobs [--rounds N] [--jobs N]: 100 callers each send one job at a time, while a worker with a
// concurrency of 100 finishes them. milena/jobs takes turns with BullMQ on Redis, which needs `redis-server`.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts } from '../../test/clients/brokers.ts'
import { npmModules } from '../../test/clients/sqs/install.ts'
import { Child } from '../../test/harness/child.ts'
import { describe, machine } from '../machine.ts'
import { Service } from '../queues/service.ts'
import { median } from '../statistics.ts'
import { markdown } from '../table.ts'

/** Each floor is for Milena's rate ÷ that of BullMQ. */
const PEERS = [
  { name: 'BullMQ, appendfsync always', floor: 2, settings: ['--appendonly', 'yes', '--appendfsync', 'always'] },
  { name: 'BullMQ, no persistence', floor: 1.5, settings: ['--appendonly', 'no'] },
]

export async function jobs(args: readonly string[]): Promise<void> {
  const options = { rounds: { type: 'string', default: '3' }, jobs: { type: 'string', default: '60000' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const modules = await npmModules(join(import.meta.dirname, 'bullmq'))
  const rateOf = async (words: readonly string[], env = {}) => {
    const load = [...process.execArgv, join(import.meta.dirname, 'load.ts'), values.jobs, ...words]
    const child = new Child(process.execPath, load, { env })
    if ((await child.exited()) !== 0) throw new Error(child.output)
    return Number(child.lines.at(-1))
  }
  const service = await Service.start()
  const directory = mkdtempSync(join(tmpdir(), 'milena-redis-'))
  const servers: Child[] = []
  try {
    const { access, secret } = await service.session.createAccessKey()
    const env = { MILENA_SERVICE: `http://${service.address}`, MILENA_ACCESS_KEY: access, MILENA_SECRET_KEY: secret }
    const subjects = [() => rateOf(['milena'], env)]
    for (const { settings } of PEERS) {
      const port = `${await freePorts(1)}`
      const common = ['--bind', '127.0.0.1', '--port', port, '--dir', directory, '--save', '']
      servers.push(new Child('redis-server', [...common, ...settings]))
      await servers.at(-1)!.printed(/Ready to accept connections/)
      subjects.push(() => rateOf(['bullmq', modules, port]))
    }
    const rates = subjects.map((): number[] => [])
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const [at, measure] of subjects.entries()) rates[at]!.push(await measure())
    }
    process.stdout.write(`${describe(machine())}\n\n${report(rates)}`)
  } finally {
    await Promise.all([service.broker.dispose(), ...servers.map((server) => server.stop('SIGKILL'))])
    rmSync(directory, { recursive: true })
  }
}

function report([own, ...others]: readonly number[][]): string {
  const figures = (rates: readonly number[]) => [Math.round(median(rates)), rates.map(Math.round).join(', ')]
  const rows = PEERS.map(({ name, floor }, at) => {
    const ratio = median(own!) / median(others[at]!)
    if (ratio < floor) process.exitCode = 1
    return [name, ...figures(others[at]!), ratio, floor]
  })
  const columns = ['subject', 'jobs/s', 'rounds', 'Milena ÷ this', 'floor']
  return markdown({ title: 'Jobs', columns, rows: [['Milena, with fsync', ...figures(own!), '', ''], ...rows] })
}
