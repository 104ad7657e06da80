// A data directory of each release opens with the current code, however the release's process ended.
//
//   node --conditions=milena-source test/release/upgrade.ts [first] [second] … [seventh] [latest]

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RealEtcd } from '../broker/controller/backends/etcd/real-etcd.ts'
import { reservePorts } from '../clients/brokers.ts'
import { Report } from '../clients/harness.ts'
import { assertServed } from '../clients/served.ts'
import { build, buildChosenReleases, CURRENT, numberOf, serve } from './builds.ts'
import type { Client } from './client.ts'
import { checkJobControls } from './job-controls.ts'
import { upgradeWithNewerData } from './newer-data.ts'
import { OPERATOR_DATA } from './operator-data.ts'
import { ServiceData, serviceDataProperties } from './service-data.ts'
import { ENDINGS, type Ending, withBroker } from './turns.ts'
import { assertWritten, read, resume, write } from './workload.ts'

const report = new Report('upgrade')
const folder = mkdtempSync(join(tmpdir(), 'milena-upgrade-'))
try {
  const [releases] = await Promise.all([buildChosenReleases(), build(CURRENT)])
  for (const [name, release] of releases) {
    for (const ending of ENDINGS) await report.check(`${name}: after ${ending.name}`, () => upgrade(release, ending))
    await report.check(`${name}: into a cluster on etcd, after kill -9`, () => importIntoEtcd(release))
    if (numberOf(name) < 2) continue // It has no service.
    await report.check(`${name}: the service's data, after kill -9`, () => upgradeService(release))
    if (numberOf(name) < 5) continue // They lack these commands.
    for (const [what, check] of Object.entries(OPERATOR_DATA)) {
      await report.check(`${name}: ${what}`, () => check(release, mkdtempSync(join(folder, 'case-'))))
    }
    if (numberOf(name) < 6) continue // It lacks these features.
    await report.check(`${name}: declared resources, fair queues and remembered events`, () =>
      upgradeWithNewerData(release, mkdtempSync(join(folder, 'case-'))),
    )
    if (numberOf(name) < 7) continue // It lacks these features.
    await report.check(`${name}: a paused group, cancelled and postponed messages, and a schedule`, () =>
      checkJobControls(release, CURRENT, mkdtempSync(join(folder, 'case-'))),
    )
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
process.stdout.write(`upgrade: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1

async function upgrade(release: string, { signal, afterwards }: Ending): Promise<void> {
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
