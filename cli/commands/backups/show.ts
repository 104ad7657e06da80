// Prints restore points for people.

import type { BackupResults, PointSummary } from '../../../protocol/backups.ts'
import type { Output } from '../../output/output.ts'
import { sizeText } from '../../output/units.ts'

const BAR_WIDTH = 30
const PINS = { manual: 'taken by hand', deletion: 'last with a deleted topic', purge: 'last before a purge' }

/** A time names the last point that is not later, so one without its milliseconds would name the point before. */
const timeText = (ms: number) => new Date(ms).toISOString()
const sizeCell = (size: number | null) => (size === null ? null : sizeText(size))

export function warnOfDamage(output: Output, points: readonly PointSummary[]): void {
  const damage = points.at(-1)?.damage
  if (damage !== undefined) output.warn(`${damage}; older points may need the same objects, see milena backups verify`)
}

function stateOf({ timeMs, completeMs, damage, omissions }: PointSummary): string {
  if (damage !== undefined) return 'damaged'
  if (omissions !== undefined) return 'partial'
  if (completeMs === timeMs) return 'complete'
  return completeMs === null ? 'partial' : `complete to ${timeText(completeMs)}`
}

export function printPoints(output: Output, points: readonly PointSummary[]): void {
  output.table(
    points,
    [
      ['POINT', ({ id }) => id],
      ['TIME', ({ timeMs }) => timeText(timeMs)],
      ['STATE', stateOf],
      ['TO-DOWNLOAD', ({ downloadSize }) => sizeCell(downloadSize), 'right'],
      ['TIERED', ({ tieredSize }) => sizeCell(tieredSize), 'right'],
      ['NOTE', ({ pin }) => pin && PINS[pin]],
    ],
    'No restore point was found.',
  )
}

export function printPoint(output: Output, point: BackupResults['describe']): void {
  output.fields([
    ['Point', point.id],
    ['Time', timeText(point.timeMs)],
    ['State', stateOf(point)],
    ...(point.omissions ?? []).map((omission): [string, string] => ['Lacks', omission]),
    ['To download', sizeCell(point.downloadSize)],
    ['Tiered', sizeCell(point.tieredSize)],
    ['Groups', point.groupCount],
  ])
  output.line()
  const { queues = [] } = point
  const ofQueues = new Set(queues.flatMap(({ topics }) => topics))
  const topics = point.topics.filter(({ name }) => !ofQueues.has(name))
  output.table(topics, [
    ['TOPIC', ({ name }) => name],
    ['SAVED-PARTITIONS', ({ partitions, partitionCount }) => `${partitions.length} of ${partitionCount}`],
    ['OFFSETS', ({ partitions }) => partitions.reduce((all, { start, end }) => all + end - start, 0)],
    ['SIZE', ({ size }) => sizeText(size), 'right'],
  ])
  if (queues.length === 0) return
  output.line()
  output.table(
    queues.toSorted((a, b) => a.project.localeCompare(b.project) || a.name.localeCompare(b.name)),
    [
      ['QUEUE', ({ name }) => name],
      ['PROJECT', ({ project }) => project],
      ['GROUPS', ({ groupIds }) => groupIds.length],
      ['SAVED-PARTITIONS', ({ savedPartitionCount, partitionCount }) => `${savedPartitionCount} of ${partitionCount}`],
      ['SIZE', ({ size }) => sizeText(size), 'right'],
    ],
  )
}

export function progressBar(size: number, totalSize: number): string {
  const share = totalSize === 0 ? 1 : Math.min(1, size / totalSize)
  const bar = '#'.repeat(Math.floor(share * BAR_WIDTH)).padEnd(BAR_WIDTH, '-')
  return `[${bar}] ${Math.floor(share * 100)}% of ${sizeText(totalSize)}`
}
