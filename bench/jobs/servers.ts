// One Milena node and a Redis of each kind, side by side. Each round is a process of load.ts.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../test/clients/brokers.ts'
import { npmModules } from '../../test/clients/sqs/install.ts'
import { Child } from '../../test/harness/child.ts'
import { Service } from '../queues/service.ts'

const REDIS_SETTINGS = {
  'appendfsync always': ['--appendonly', 'yes', '--appendfsync', 'always'],
  'no persistence': ['--appendonly', 'no'],
}

/** Milena through one of its interfaces, or BullMQ on one kind of Redis. */
export type SubjectName = 'library' | 'rest' | keyof typeof REDIS_SETTINGS

export interface Round {
  readonly caseName: string
  readonly jobCount: number
  readonly bodySize: number
}

/** Resolves to the case's figure. */
export type Measure = (subject: SubjectName, round: Round) => Promise<number>

/** All servers keep their data in `volume`. */
export async function withJobServers(work: (measure: Measure) => Promise<void>, volume = tmpdir()): Promise<void> {
  const modules = await npmModules(join(import.meta.dirname, 'bullmq'))
  const service = await Service.start([], undefined, volume)
  const directory = mkdtempSync(join(volume, 'milena-redis-'))
  const servers: Child[] = []
  try {
    const { access, secret } = await service.session.createAccessKey()
    const env = { MILENA_SERVICE: `http://${service.address}`, MILENA_ACCESS_KEY: access, MILENA_SECRET_KEY: secret }
    const peerWords = new Map<string, string[]>()
    for (const [name, settings] of Object.entries(REDIS_SETTINGS)) {
      const port = `${await freePorts(1)}`
      const common = ['--bind', '127.0.0.1', '--port', port, '--dir', directory, '--save', '']
      servers.push(new Child('redis-server', [...common, ...settings]))
      await servers.at(-1)!.printed(/Ready to accept connections/)
      peerWords.set(name, ['bullmq', modules, port])
    }
    await work(async (subject, { caseName, jobCount, bodySize }) => {
      const words = [caseName, `${jobCount}`, `${bodySize}`, ...(peerWords.get(subject) ?? [subject])]
      const program = join(import.meta.dirname, 'load.ts')
      const child = new Child(process.execPath, [...process.execArgv, program, ...words], { env })
      if ((await child.exited()) !== 0) throw new Error(child.output)
      return Number(child.lines.at(-1))
    })
  } finally {
    await Promise.all([service.broker.dispose(), ...servers.map((server) => server.stop('SIGKILL'))])
    rmSync(directory, { recursive: true })
  }
}
