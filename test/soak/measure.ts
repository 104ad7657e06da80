// What is measured, and by how much each figure may grow.

import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { SPOOL_FILE } from '../../broker/security/audit/spool.ts'
import { listTopics } from '../../client/admin/topics.ts'
import { AUDIT_TOPIC, CATALOG_TOPIC, MOVES_TOPIC } from '../../protocol/internal-topics.ts'
import { callMember } from '../clients/cluster/member.ts'
import type { MilenaNode } from '../clients/cluster/servers.ts'
import { retried, until } from '../harness/until.ts'
import { objectSizes } from './bucket.ts'
import { probeFileOf, type SoakCluster } from './cluster.ts'
import type { Memory } from './probe.ts'

const KIB = 1024
const MIB = 1024 * KIB

export interface Figure {
  /** What the table and `allowance` count in. */
  readonly unit: number
  /** The growth that is tolerated; null for a figure that is only shown. */
  readonly allowance: number | null
}

export const FIGURES = {
  // Bounded caches of write ids, tokens, receipt handles and UUIDs take hours to fill. They use most of this allowance,
  // together with the lists that V8 keeps in the heap for its optimised code.
  'heap MiB': { unit: MIB, allowance: 2 },
  // V8 goes on compiling the functions that run rarely, ever more slowly.
  'code MiB': { unit: MIB, allowance: 8 },
  'external MiB': { unit: MIB, allowance: 2 },
  'native MiB': { unit: MIB, allowance: 32 },
  // A leak could hide in the native memory while the heap takes its empty pages back.
  'resident MiB': { unit: MIB, allowance: 32 },
  descriptors: { unit: 1, allowance: 10 },
  'metric lines': { unit: 1, allowance: 50 },
  files: { unit: 1, allowance: 30 },
  'disk KiB': { unit: KIB, allowance: 200 },
  // No property shortens the hours for which the catalog and the moves keep tombstones, and dead letters a segment.
  'retained KiB': { unit: KIB, allowance: 1024 },
  // The audit log keeps its records for at least a day.
  'audit KiB': { unit: KIB, allowance: null },
  // The copies of the topics of the last two figures are left out.
  'bucket KiB': { unit: KIB, allowance: 200 },
  // An upload to a topic that is being deleted stays until the next search for orphans, which takes 20 minutes.
  objects: { unit: 1, allowance: 30 },
  // These are the keys and values. etcd's file could hide a leak in its free pages, and also grows without one.
  'etcd KiB': { unit: KIB, allowance: 200 },
  'etcd keys': { unit: 1, allowance: 30 },
} satisfies Record<string, Figure>

export type FigureName = keyof typeof FIGURES
/** A figure has a value for each node, or one for the cluster. The mirror's source is the fourth node. */
export type Sample = Record<FigureName, readonly number[]>

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)

export async function measure(cluster: SoakCluster): Promise<Sample> {
  const processes = [...cluster.nodes, cluster.source]
  const memories: Memory[] = []
  for (const node of processes) memories.push(await memoryOf(node))
  const metrics = await Promise.all(processes.map((node) => retried(() => node.metricsText())))
  const disks = cluster.nodes.map(({ directory }) => filesIn(directory))
  const sizesOf = (kind: ReturnType<typeof kindOf>) =>
    disks.map((files) => sum(files.filter(({ path }) => kindOf(path) === kind).map(({ size }) => size)))
  // A restore point can be deleted while it is read.
  const objects = await retried(async () => objectSizes(cluster.keyFile, await leftOutTopicIds(cluster)))
  const { kvs } = await callMember(cluster.nodes[0]!.directory, 'kv/range', { key: btoa('\0'), range_end: btoa('\0') })
  return {
    'heap MiB': memories.map(({ heap }) => heap),
    'code MiB': memories.map(({ code }) => code),
    'external MiB': memories.map(({ external }) => external),
    'native MiB': memories.map(({ native }) => native),
    'resident MiB': memories.map(({ resident }) => resident),
    descriptors: processes.map(({ pid }) => readdirSync(`/proc/${pid}/fd`).length),
    'metric lines': metrics.map((text) => text.split('\n').length),
    files: disks.map((files) => files.length),
    'disk KiB': sizesOf('other'),
    'retained KiB': [Math.max(...sizesOf('retained'))],
    'audit KiB': [Math.max(...sizesOf('audit'))],
    'bucket KiB': [sum(objects)],
    objects: [objects.length],
    'etcd KiB': [sum(kvs.map(({ key, value = '' }) => atob(key).length + atob(value).length))],
    'etcd keys': [kvs.length],
  }
}

async function memoryOf({ name, directory, pid }: MilenaNode): Promise<Memory> {
  const path = probeFileOf(directory)
  rmSync(path, { force: true })
  process.kill(pid!, 'SIGUSR2')
  await until(`${name} collects its garbage`, () => existsSync(path))
  return JSON.parse(readFileSync(path, 'utf8'))
}

function kindOf(path: string) {
  if (path.includes(`/${AUDIT_TOPIC}-`) || path.endsWith(SPOOL_FILE)) return 'audit'
  // The journal's files have a fixed size, but come and go.
  if (path.includes('/.milena-journal-')) return 'journal'
  return [CATALOG_TOPIC, MOVES_TOPIC, 'dlq.'].some((start) => path.includes(`/${start}`)) ? 'retained' : 'other'
}

/** Directories count as empty files. The node deletes both while they are listed. */
function filesIn(path: string): { path: string; size: number }[] {
  try {
    const stats = statSync(path)
    if (!stats.isDirectory()) return [{ path, size: stats.size }]
    return [{ path, size: 0 }, ...readdirSync(path).flatMap((name) => filesIn(join(path, name)))]
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

async function leftOutTopicIds({ admin }: SoakCluster): Promise<string[]> {
  const topics = await listTopics(admin, { includeInternal: true })
  return topics.filter(({ name }) => kindOf(`/${name}-`) !== 'other').map(({ id }) => id)
}
