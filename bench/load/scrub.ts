// What the scrub costs a producer with Java's defaults: acks=all, batches of 16 KiB, five requests in flight.
// Each round has a new broker, whose scrub has a period so short that it never rests. It reads at its default rate, or
// next to nothing.

import { freePorts } from '../../test/clients/brokers.ts'
import { type Figures, median } from '../statistics.ts'
import { Admin } from './admin.ts'
import { BrokerProcess, type Subject } from './broker.ts'
import { type ProduceOptions, produce, usual } from './produce.ts'

type Produce = (subject: Subject, options: Omit<ProduceOptions, 'topic'>) => Promise<Figures>

const producer = {
  ...usual,
  acks: -1,
  batchSize: 16_384,
  partitions: 6,
  connections: 1,
  shape: 'each partition',
} as const
/** More than the scrub reads in a round, so that it does not pause between two passes. */
const storedBytes = 2e8
const periodMs = 1000

export async function besideNoScrub(recordSize: number, scale: number, producing: Produce): Promise<Figures> {
  const rounds = { without: [] as Figures[], with: [] as Figures[] }
  // Each side goes first in turn, because a round leaves the disk busy.
  for (let pair = 0; pair < Math.max(2, Math.round(10 * scale)); pair++) {
    for (const isScrubbed of pair % 2 === 0 ? [false, true] : [true, false]) {
      rounds[isScrubbed ? 'with' : 'without'].push(await round(isScrubbed, recordSize, 4 * scale, producing))
    }
  }
  const figures: Figures = {}
  for (const figure of ['MB/s', 'CPU s/GB', 'scrub MB/s']) {
    for (const [side, all] of Object.entries(rounds))
      figures[`${side} ${figure}`] = median(all.map((one) => one[figure]!))
  }
  figures['with ÷ without'] = median(rounds.with.map((one, index) => one['MB/s']! / rounds.without[index]!['MB/s']!))
  return figures
}

async function round(isScrubbed: boolean, recordSize: number, seconds: number, producing: Produce): Promise<Figures> {
  const [port] = await freePorts(1)
  const url = `http://127.0.0.1:${port}`
  const settings = [`milena.http.listeners=${url}`, `milena.scrub.period.ms=${periodMs}`]
  if (!isScrubbed) settings.push('milena.scrub.max.bytes.per.second=1024')
  const broker = await BrokerProcess.started('milena', { settings })
  const { subject } = broker
  const admin = new Admin(subject.bootstrap)
  try {
    await admin.topic('archive', producer.partitions)
    await produce(subject.bootstrap, { ...producer, topic: 'archive', recordSize, maxBytes: storedBytes })
    const [before, startMs] = [await scrubbedBytes(url), performance.now()]
    const figures = await producing(subject, { ...producer, recordSize, seconds })
    return { ...figures, 'scrub MB/s': ((await scrubbedBytes(url)) - before) / 1000 / (performance.now() - startMs) }
  } finally {
    admin.close()
    await broker.dispose()
  }
}

async function scrubbedBytes(url: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text()
  return Number(/^milena_scrub_bytes_total (\S+)$/m.exec(text)?.[1])
}
