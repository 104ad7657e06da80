// What the scrub costs a producer with Java's defaults: acks=all, batches of 16 KiB, five requests in flight. One
// broker has the scrub turned on and off in alternating rounds. Its period is so short that it never rests, and it
// reads at its default rate.

import { setTimeout as sleep } from 'node:timers/promises'
import { RESOURCE } from '../../broker/metadata/image.ts'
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
/** A disabled scrub looks at its settings twice per period. */
const periodMs = 1000

export async function besideNoScrub(recordSize: number, scale: number, producing: Produce): Promise<Figures> {
  const [port] = await freePorts(1)
  const url = `http://127.0.0.1:${port}`
  const settings = [`milena.http.listeners=${url}`, `milena.scrub.period.ms=${periodMs}`]
  const broker = await BrokerProcess.started('milena', { settings })
  const { subject } = broker
  const admin = new Admin(subject.bootstrap)
  const round = async (isScrubbed: boolean): Promise<Figures> => {
    await enableScrub(admin, isScrubbed)
    const [before, startMs] = [await scrubbedBytes(url), performance.now()]
    const figures = await producing(subject, { ...producer, recordSize, seconds: 4 * scale })
    return { ...figures, 'scrub MB/s': ((await scrubbedBytes(url)) - before) / 1000 / (performance.now() - startMs) }
  }
  try {
    await admin.topic('archive', producer.partitions)
    await produce(subject.bootstrap, { ...producer, topic: 'archive', recordSize, maxBytes: storedBytes })
    const rounds = { without: [] as Figures[], with: [] as Figures[] }
    // The first pair warms up. Each side goes first in turn, because a round leaves the disk busy.
    for (let pair = 0; pair <= Math.max(2, Math.round(10 * scale)); pair++) {
      for (const isScrubbed of pair % 2 === 0 ? [false, true] : [true, false]) {
        const figures = await round(isScrubbed)
        if (pair > 0) rounds[isScrubbed ? 'with' : 'without'].push(figures)
      }
    }
    const figures: Figures = {}
    for (const figure of ['MB/s', 'CPU s/GB', 'scrub MB/s']) {
      for (const [side, all] of Object.entries(rounds))
        figures[`${side} ${figure}`] = median(all.map((one) => one[figure]!))
    }
    figures['with ÷ without'] = median(rounds.with.map((one, index) => one['MB/s']! / rounds.without[index]!['MB/s']!))
    return figures
  } finally {
    admin.close()
    await broker.dispose()
  }
}

async function enableScrub(admin: Admin, isEnabled: boolean): Promise<void> {
  const configs = [{ name: 'milena.scrub.enable', value: String(isEnabled), configOperation: 0 }]
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '', configs }]
  const { responses } = await admin.ask('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  if (responses[0]?.errorCode !== 0) throw new Error(`the scrub is not configured: ${responses[0]?.errorMessage}`)
  await sleep(periodMs)
}

async function scrubbedBytes(url: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text()
  return Number(/^milena_scrub_bytes_total (\S+)$/m.exec(text)?.[1])
}
