// npm run bench -- jobs [--cases A,B] [--sizes 100,100000] [--via library,rest] [--rounds N] [--jobs N]: Milena takes
// turns with BullMQ on Redis, which needs `redis-server`. cases.ts lists the cases.

import { parseArgs } from 'node:util'
import { describe, machine } from '../machine.ts'
import { median } from '../statistics.ts'
import { markdown } from '../table.ts'
import type { Case } from './case.ts'
import { CASES, caseNamed } from './cases.ts'
import { withJobServers } from './servers.ts'

const OPTIONS = {
  cases: { type: 'string', default: CASES.map(({ name }) => name).join() },
  sizes: { type: 'string', default: '100' },
  via: { type: 'string', default: 'library' },
  rounds: { type: 'string', default: '3' },
  jobs: { type: 'string', default: '60000' },
} as const

const PEERS = [
  { name: 'appendfsync always', floor: 'floor' },
  { name: 'no persistence', floor: 'floorWithoutFsync' },
] as const
/** Of the bodies of one round. Redis may have to hold them all in memory. */
const MAX_ROUND_SIZE = 200_000_000
const COLUMNS = ['case', 'body', 'through', 'unit', 'Milena (rounds)', 'BullMQ', 'BullMQ (rounds)', 'ratio', 'floor']

export async function jobs(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const cases = values.cases.split(',').map(caseNamed)
  const ways = values.via.split(',')
  if (!ways.every((via) => via === 'library' || via === 'rest')) throw new Error('--via takes library and rest')
  await withJobServers(async (measure) => {
    const rows = []
    for (const one of cases) {
      const compared = PEERS.flatMap((peer) =>
        one[peer.floor] === undefined || one.unit === 'ratio' ? [] : { ...peer, floor: one[peer.floor]! },
      )
      for (const size of values.sizes.split(',')) {
        const jobCount = Math.min(Number(values.jobs), Math.ceil(MAX_ROUND_SIZE / Number(size)))
        const load = { caseName: one.name, jobCount, bodySize: Number(size) }
        const subjects = [...ways, ...compared.map(({ name }) => name)]
        const figures = subjects.map((): number[] => [])
        for (let round = 0; round < Number(values.rounds); round++) {
          for (const [at, subject] of subjects.entries()) figures[at]!.push(await measure(subject, load))
        }
        for (const [at, via] of ways.entries()) {
          if (one.unit === 'ratio') rows.push([one.name, size, via, one.unit, ...judge(one, figures[at]!)])
          for (const [index, peer] of compared.entries()) {
            rows.push([
              one.name,
              size,
              via,
              one.unit,
              ...compare(one, figures[at]!, peer, figures[ways.length + index]!),
            ])
          }
        }
      }
    }
    process.stdout.write(`${describe(machine())}\n\n${markdown({ title: 'Jobs', columns: COLUMNS, rows })}`)
  })
}

/** A missed floor makes the command fail. */
function compare({ unit }: Case, own: number[], peer: { name: string; floor: number }, theirs: number[]) {
  const rounded = (figure: number) => figure.toFixed(unit === 'ms' ? 2 : 0)
  const shown = (figures: number[]) => `${rounded(median(figures))} (${figures.map(rounded).join(', ')})`
  const ratio = median(own) / median(theirs)
  if (unit === 'ms' ? ratio > peer.floor : ratio < peer.floor) process.exitCode = 1
  return [shown(own), peer.name, shown(theirs), ratio, `${unit === 'ms' ? '≤' : '≥'} ${peer.floor}`]
}

/** As `compare`, for figures that are ratios themselves. */
function judge({ floor }: Case, ratios: number[]) {
  if (median(ratios) > floor) process.exitCode = 1
  return [ratios.map((ratio) => ratio.toFixed(2)).join(', '), '', '', median(ratios), `≤ ${floor}`]
}
