// A data directory of each release opens with the current code, however the release's process ended.
//
//   node --conditions=milena-source test/release/upgrade.ts [first] [second] [third] [latest]

import assert from 'node:assert/strict'
import { globSync, mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { RealEtcd } from '../broker/controller/backends/etcd/real-etcd.ts'
import { reservePorts } from '../clients/brokers.ts'
import { Report, refuse } from '../clients/harness.ts'
import { assertServed } from '../clients/served.ts'
import { build, buildChosenReleases, CURRENT, serve, stop } from './builds.ts'
import { Client } from './client.ts'
import { ServiceData, serviceDataProperties } from './service-data.ts'
import { assertWritten, read, resume, write } from './workload.ts'

const SETTINGS = [
  ...['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].map((of) => `${of}.num.partitions=1`),
  // No member is timed out on a slow machine, and none waits for its assignment.
  'group.consumer.session.timeout.ms=900000',
  'group.consumer.max.session.timeout.ms=900000',
  'group.share.assignment.interval.ms=0',
  // The journal is used from the first fsync on.
  'milena.journal.after.syncs=0',
]

interface ShutdownHook {
  readonly name: string
  readonly signal: NodeJS.Signals
  readonly afterwards?: (data: string) => void
}

const ENDINGS: readonly ShutdownHook[] = [
  { name: 'a clean stop', signal: 'SIGTERM' },
  { name: 'kill -9', signal: 'SIGKILL' },
  { name: 'a power failure that leaves records in the journal alone', signal: 'SIGKILL', afterwards: loseUnsynced },
]

const report = new Report('upgrade')
const folder = mkdtempSync(join(tmpdir(), 'milena-upgrade-'))
try {
  const [releases] = await Promise.all([buildChosenReleases(), build(CURRENT)])
  for (const [name, release] of releases) {
    for (const ending of ENDINGS) await report.check(`${name}: after ${ending.name}`, () => upgrade(release, ending))
    await report.check(`${name}: into a cluster on etcd, after kill -9`, () => importIntoEtcd(release))
    if (name === 'first') continue // It has no service.
    await report.check(`${name}: the service's data, after kill -9`, () => upgradeService(release))
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
process.stdout.write(`upgrade: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1

async function upgrade(release: string, { signal, afterwards }: ShutdownHook): Promise<void> {
  const data = mkdtempSync(join(folder, 'data-'))
  const { sessions, written } = await withBroker(release, data, signal, async (client) => {
    return { sessions: await write(client), written: await read(client) }
  })
  assertWritten(written)
  afterwards?.(data)
  const resumed = await withBroker(CURRENT, data, 'SIGTERM', async (client) => {
    assertServed(await read(client), written)
    await resume(client, sessions)
    return read(client)
  })
  // The logs now hold the records of both versions.
  await withBroker(CURRENT, data, 'SIGTERM', async (client) => assertServed(await read(client), resumed))
}

async function importIntoEtcd(release: string): Promise<void> {
  const data = mkdtempSync(join(folder, 'data-'))
  const { sessions, written } = await withBroker(release, data, 'SIGKILL', async (client) => {
    return { sessions: await write(client), written: await read(client) }
  })
  const etcd = await RealEtcd.start()
  try {
    // A log in etcd has no KRaft voters, which is all that this feature is about.
    const { 'kraft.version': _, ...features } = written.features
    const check = async (client: Client) => {
      assertServed(await read(client), { ...written, features })
      await resume(client, sessions)
    }
    await withBroker(CURRENT, data, 'SIGTERM', check, [`milena.etcd.endpoints=${etcd.endpoints}`])
  } finally {
    await etcd.stop()
  }
  const args = ['--listen', '127.0.0.1:0', '--data', data]
  await assert.rejects(serve(CURRENT, args, folder), /metadata is kept in etcd/)
  await assert.rejects(serve(release, args, folder), /__cluster_metadata-0|metadata is kept in etcd/)
}

async function upgradeService(release: string): Promise<void> {
  const data = mkdtempSync(join(folder, 'data-'))
  const port = await reservePorts(1)
  const address = `127.0.0.1:${port}`
  const settings = serviceDataProperties(folder, address, port)
  const written = await withBroker(release, data, 'SIGKILL', (_, at) => ServiceData.write(address, at), settings)
  const check = async (_: Client, bootstrap: string) => {
    await written.check(address, bootstrap)
    await written.resume(address, bootstrap)
  }
  await withBroker(CURRENT, data, 'SIGTERM', check, settings)
}

async function withBroker<T>(
  checkout: string,
  data: string,
  signal: NodeJS.Signals,
  use: (client: Client, bootstrap: string) => Promise<T>,
  settings: readonly string[] = [],
): Promise<T> {
  const broker = await serve(checkout, ['--listen', '127.0.0.1:0', '--data', data, ...SETTINGS, ...settings], folder)
  try {
    const result = await use(await Client.connect(broker.port), `127.0.0.1:${broker.port}`)
    const exitCode = await stop(broker, signal)
    if (signal === 'SIGTERM') assert.equal(exitCode, 0)
    refuse(broker.child.lines.join('\n'), /^\S+ ERROR /)
    return result
  } finally {
    await stop(broker, 'SIGKILL')
  }
}

/**
 * kill -9 spares the page cache, and a power failure does not. This cuts from each segment the trailing batches that
 * are in the journal: the release had not fsynced them in the segment.
 */
function loseUnsynced(data: string): void {
  const journal = Buffer.concat([0, 1].map((index) => readFileSync(join(data, `.milena-journal-${index}`))))
  const cut = new Set<string>()
  for (const path of globSync('*/*.log', { cwd: data })) {
    const batches = batchesOf(readFileSync(join(data, path)))
    const kept = batches.slice(0, batches.findLastIndex((batch) => !journal.includes(batch)) + 1)
    if (kept.length === batches.length) continue
    truncateSync(join(data, path), Buffer.concat(kept).length)
    cut.add(dirname(path))
  }
  for (const topic of ['orders', 'payments', '__consumer_offsets', '__transaction_state', '__share_group_state']) {
    assert.ok(cut.has(`${topic}-0`), `the journal holds no batch of ${topic}, so its replay would not be tested`)
  }
}

/** A batch begins with its base offset (8 bytes) and the length of the rest (4 bytes). */
function batchesOf(segment: Buffer): Buffer[] {
  const batches: Buffer[] = []
  for (let start = 0; start < segment.length; start += batches.at(-1)!.length) {
    batches.push(segment.subarray(start, start + 12 + segment.readInt32BE(start + 8)))
  }
  return batches
}
