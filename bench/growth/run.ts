// npm run bench -- growth: whether cost grows faster than the job. Each job runs at size N and at 10 N. Linear cost
// gives a ratio of at most 10; the run at N includes the compiler's warm-up, so a ratio above 10 needs a look.

import { parseArgs } from 'node:util'
import { format, markdown, type Table } from '../table.ts'
import { MIB } from './cost.ts'
import { requestArrays } from './request-arrays.ts'
import { measureRequests } from './requests.ts'
import { runWorkload, type Workload } from './workload.ts'
import { groups, offsets, topicsWithGroups } from './workloads/groups.ts'
import { producers, transactions } from './workloads/producers.ts'
import { segments } from './workloads/segments.ts'
import { shareAcknowledgements } from './workloads/share.ts'
import { dottedTopics, topics } from './workloads/topics.ts'

const WORKLOADS = [
  topics,
  dottedTopics,
  groups,
  topicsWithGroups,
  offsets,
  producers,
  transactions,
  segments,
  shareAcknowledgements,
]

/** Arguments: `--scale X` multiplies N; any others are regular expressions that select workloads and arrays by name. */
export async function growth(args: readonly string[]): Promise<void> {
  const options = { scale: { type: 'string', default: '1' } } as const
  const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
  const scale = Number(values.scale)
  if (!(scale > 0)) throw new Error(`--scale must be a positive number, not ${values.scale}`)
  const isSelected = ({ name }: { readonly name: string }) =>
    positionals.length === 0 || positionals.some((pattern) => new RegExp(pattern).test(name))
  const workloads = WORKLOADS.filter(isSelected)
  const arrays = requestArrays().filter(isSelected)
  if (workloads.length + arrays.length === 0) throw new Error(`nothing is named like ${positionals.join(' or ')}`)
  if (workloads.length > 0) process.stdout.write(markdown(await measureWorkloads(workloads, scale)))
  if (arrays.length > 0) process.stdout.write(markdown(await measureRequests(arrays, scale, progress)))
}

async function measureWorkloads(workloads: readonly Workload[], scale: number): Promise<Table> {
  const rows: (string | number)[][] = []
  for (const workload of workloads) {
    const count = Math.ceil(workload.count * scale)
    const small = await runWorkload(workload, count)
    const large = await runWorkload(workload, 10 * count)
    for (const [step, before] of small) {
      const after = large.get(step)!
      const cpu = [before.cpuSeconds, after.cpuSeconds, after.cpuSeconds / before.cpuSeconds]
      const row = [`${workload.name}: ${step}`, count, ...cpu, before.peakSize / MIB, after.peakSize / MIB]
      progress(row)
      rows.push(row)
    }
  }
  const columns = ['step', 'N', 'CPU s, N', 'CPU s, 10 N', 'ratio', 'peak MiB, N', 'peak MiB, 10 N']
  return { title: 'Workloads', columns, rows }
}

function progress(row: readonly (string | number)[]): void {
  process.stderr.write(`${row.map((cell) => (typeof cell === 'number' ? format(cell) : cell)).join('\t')}\n`)
}
