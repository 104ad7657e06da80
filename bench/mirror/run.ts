// npm run bench -- mirror: a mirror from Apache Kafka into one node, beside MirrorMaker 2.

import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { kafkaVersion } from '../load/broker.ts'
import { describe, machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { median } from '../statistics.ts'
import { markdown, type Table } from '../table.ts'
import { BACKLOG_PARTITIONS, mirrorMakerRate, mirrorRate, writeBacklog } from './backlog.ts'
import { MB, type Node, RECORD_SIZE, withNode } from './node.ts'
import { createWideTopic, fill, withMirror, withoutMirror } from './partitions.ts'

const BACKLOG_SIZE = 400 * MB
/** Two sizes show whether the memory grows with the backlog. */
const WIDE_SIZES = [100 * MB, 500 * MB]

export async function mirror(args: readonly string[]): Promise<void> {
  const options = { rounds: { type: 'string', default: '3' }, scale: { type: 'string', default: '1' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const [rounds, scale] = [Number(values.rounds), Number(values.scale)]
  if (!(rounds >= 1 && scale > 0)) throw new Error('--rounds must be at least 1, and --scale above 0')
  const tables = await withNode('kafka', async (source) => {
    const copies = await backlog(source, rounds, scale)
    const wide = await partitions(source, scale)
    const rows = [
      ['Copying a backlog ÷ MirrorMaker 2, median', copies.ratio, 2, 5],
      ['Seconds to promote 1,000 partitions, slowest', wide.promotionSeconds, 10, 1],
      ['Extra MB with 1,000 partitions, highest', wide.extraMb, 200, 64],
    ]
    return [{ title: 'Summary', columns: ['case', 'measured', 'floor', 'goal'], rows }, copies.table, wide.table]
  })
  const text = `# Mirrors

${describe(machine())}

\`npm run bench -- mirror\` copies records of ${RECORD_SIZE} bytes from Kafka ${kafkaVersion} into a new node
on the same machine. MirrorMaker 2 has its defaults. The clock starts when a fifth of the backlog has arrived.
Memory is the peak resident size. The extra is that over a node with the same partitions, to which a producer writes
the same records.

${tables.map(markdown).join('\n')}`
  process.stdout.write(text)
  writeFileSync(resultFile('mirror.md', { isPartial: args.length > 0 }), text)
}

async function backlog(source: Node, rounds: number, scale: number) {
  await writeBacklog(source, BACKLOG_SIZE * scale)
  const rows: [string, number, number, number][] = []
  for (let round = 1; round <= rounds; round++) {
    process.stderr.write(`the backlog, round ${round} of ${rounds}\n`)
    const [theirs, ours] = [await mirrorMakerRate(source), await mirrorRate(source)]
    rows.push([String(round), ours, theirs, ours / theirs])
  }
  const title = `A backlog of ${(BACKLOG_SIZE * scale) / MB} MB in ${BACKLOG_PARTITIONS} partitions`
  const table: Table = { title, columns: ['round', 'mirror MB/s', 'MirrorMaker 2 MB/s', 'ratio'], rows }
  return { table, ratio: median(rows.map(([, , , ratio]) => ratio)) }
}

async function partitions(source: Node, scale: number) {
  await createWideTopic(source)
  const rows: (string | number)[][] = []
  let [writtenSize, promotionSeconds, extraMb] = [0, 0, -Infinity]
  for (const size of WIDE_SIZES.map((full) => full * scale)) {
    process.stderr.write(`1,000 partitions with ${size / MB} MB\n`)
    await fill(source, size - writtenSize)
    writtenSize = size
    const [base, own] = [await withoutMirror(size), await withMirror(source)]
    rows.push([`${size / MB} MB`, base.emptyMb, base.peakMb, own.peakMb, own.idleCores, own.promotionSeconds])
    promotionSeconds = Math.max(promotionSeconds, own.promotionSeconds)
    extraMb = Math.max(extraMb, own.peakMb - base.peakMb)
  }
  const columns = ['backlog', 'MB when empty', 'MB with a producer', 'MB with a mirror', 'idle cores', 'promotion s']
  return { table: { title: '1,000 partitions and a group', columns, rows }, promotionSeconds, extraMb }
}
