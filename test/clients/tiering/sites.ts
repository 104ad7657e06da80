// Clusters of real processes that are backed up to one directory, and restored from it.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { loopback } from '../cluster/network.ts'
import { loopbackVoters, MilenaNode } from '../cluster/servers.ts'
import { serviceProperties } from '../dms/session.ts'
import { run } from '../harness.ts'
import { type Side, sideAt } from '../mirror/clusters.ts'

const milena = milenaCommand(join(import.meta.dirname, '../../..'))

export const command = ({ bootstrap }: Side, ...args: string[]) =>
  run(process.execPath, [...milena, ...args, '-b', bootstrap])

export function createBucket(shared: string): void {
  mkdirSync(join(shared, 'bucket'))
  writeFileSync(join(shared, 'key'), Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
}

/** Machines that share nothing with others but the bucket and the master key. */
export async function site(shared: string, name: string, nodeCount: number, more: readonly string[] = []) {
  const root = join(shared, name)
  mkdirSync(root)
  const port = await reservePorts(9)
  const voters = nodeCount > 1 ? await loopbackVoters() : undefined
  const properties = [
    'milena.backup.enable=true',
    `milena.remote.url=${pathToFileURL(join(shared, 'bucket'))}`,
    `milena.encryption.key.file=${join(shared, 'key')}`,
    'milena.audit.enable=true',
    'remote.log.manager.task.interval.ms=1000',
    ...more,
  ]
  const services = Array.from({ length: nodeCount }, (_, at) => `127.0.0.1:${port + 6 + at}`)
  const nodes = Array.from({ length: nodeCount }, (_, at) => {
    const place = { id: at + 1, machine: loopback, port: port + at, httpPort: port + 3 + at }
    const own = [...properties, ...serviceProperties(services[at]!)]
    return new MilenaNode({ milena, root, voters, properties: own, ...place })
  })
  return { root, nodes, services, ...sideAt(nodes[0]!.address) }
}
