// Programs written against the latest release keep working. The release is asked for most of its surface
// (declared-surface.ts). The rest is spelt out here and in undeclared-surface.ts; the release must pass those checks
// too, which shows that they describe it.
//
//   node --conditions=milena-source test/release/surface.ts

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { reservePorts } from '../clients/brokers.ts'
import { logIn, serviceProperties } from '../clients/dms/session.ts'
import { expect, Report, run } from '../clients/harness.ts'
import { until } from '../harness/until.ts'
import { build, buildRelease, CURRENT, commandOf, type Running, serve, stop } from './builds.ts'
import { Client } from './client.ts'
import { DECLARED } from './declared-surface.ts'
import { isIntendedBreak } from './intended-breaks.ts'
import { breakingChanges } from './openapi-changes.ts'
import * as released from './undeclared-surface.ts'
import { read, write } from './workload.ts'

const READY_LINE =
  /^milena \d+\.\d+\.\d+\S* serves 127\.0\.0\.1:\d+ \(PLAINTEXT\), data in (.+), cluster [\w-]{22}, ready in \d+ ms$/
const ANY_PORT = ['--listen', '127.0.0.1:0']
/** Also makes the broker write a log line at its start, with the address. */
const WITH_HTTP = 'milena.http.listeners=http://127.0.0.1:0'

const report = new Report('surface')
const folder = mkdtempSync(join(tmpdir(), 'milena-surface-'))
try {
  const [release] = await Promise.all([buildRelease('latest'), build(CURRENT)])
  for (const [name, checkout] of Object.entries({ release, current: CURRENT })) {
    await report.check(`${name}: help, version and exit codes`, () => checkCommand(checkout))
    await report.check(`${name}: flags and their precedence, ready line, text log`, () => checkFlags(checkout))
    await report.check(`${name}: loggers, JSON log`, () => checkLogging(checkout))
    await report.check(`${name}: routes and metrics`, () => checkHttp(checkout))
    await report.check(`${name}: package and library`, () => checkLibrary(checkout))
  }
  await report.check('every config name and API version of the release is still served', async () => {
    assertNoneMissing(await listedNames(release), await listedNames(CURRENT))
  })
  for (const [kind, factsOf] of Object.entries(DECLARED)) {
    await report.check(`the release's ${kind} are all there`, async () => {
      assertNoneMissing(await factsOf(release), await factsOf(CURRENT))
    })
  }
  await report.check("the release's REST requests are accepted, and get the same fields", async () => {
    assert.deepEqual(breakingChanges(await openApiOf(release), await openApiOf(CURRENT)), [])
  })
} finally {
  rmSync(folder, { recursive: true, force: true })
}
process.stdout.write(`surface: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1

function emptyFolder(): string {
  return mkdtempSync(join(folder, 'run-'))
}

function assertNoneMissing(promised: readonly string[], found: readonly string[]): void {
  assert.notDeepEqual(promised, [])
  const missing = promised.filter((one) => !found.includes(one) && !isIntendedBreak(one))
  assert.deepEqual(missing, [])
}

async function withBroker<T>(
  checkout: string,
  args: readonly string[],
  use: (broker: Running, client: Client) => Promise<T>,
  cwd = emptyFolder(),
): Promise<T> {
  const broker = await serve(checkout, args, cwd)
  try {
    return await use(broker, await Client.connect(broker.port))
  } finally {
    await stop(broker, 'SIGKILL')
  }
}

async function checkCommand(checkout: string): Promise<void> {
  const milena = (args: readonly string[], exitCode = 0) =>
    run(process.execPath, [commandOf(checkout), ...args], { cwd: emptyFolder(), exitCode })
  for (const args of [[], ['help'], ['-h'], ['--help']]) {
    assertNoneMissing(released.FLAGS, (await milena(args)).match(/--[a-z]+/g) ?? [])
  }
  for (const flag of ['-v', '--version']) assert.match(await milena([flag]), /^\d+\.\d+\.\d+\S*$/)
  for (const mistake of ['--no-such-flag', 'num.partitons=1', 'milena.no.such.key=1', 'num.partitions=many']) {
    assert.match(await milena(['serve', ...ANY_PORT, mistake], 2), /^milena: /)
  }
}

async function checkFlags(checkout: string): Promise<void> {
  const file = ['log.dirs=from-file', 'num.partitions=2', 'log.retention.hours=2', 'message.max.bytes=2000']
  const words = ['--override', 'num.partitions=4', 'num.partitions=3', 'log.retention.hours=3']
  const forms = [
    { args: ['--listen', '0', '--config', 'server.properties', '--data', 'a,b'], data: './a, ./b', signal: 'SIGTERM' },
    { args: ['--listen', ':0', 'server.properties'], data: './from-file', signal: 'SIGINT' },
    { args: [...ANY_PORT, 'message.max.bytes=2000'], data: './data', signal: 'SIGHUP' },
  ] as const
  for (const { args, data, signal } of forms) {
    const cwd = emptyFolder()
    writeFileSync(join(cwd, 'server.properties'), file.join('\n'))
    const check = async (broker: Running, client: Client) => {
      assert.equal(READY_LINE.exec(broker.readyLine)?.[1], data, broker.readyLine)
      const values = []
      for (const name of ['num.partitions', 'log.retention.hours', 'message.max.bytes']) {
        values.push(await client.config(RESOURCE.broker, '1', name))
      }
      assert.deepEqual(values, ['4', '3', '2000'])
      assert.equal(await stop(broker, signal), 0)
      const logLine = /^\d{4}-\d\d-\d\dT[\d:.]+Z INFO +\S.* logger=[\w.]+$/m
      expect(broker.child.lines.join('\n'), logLine, /^milena has stopped$/m)
    }
    await withBroker(checkout, [...args, ...words, WITH_HTTP], check, cwd)
  }
}

async function checkLogging(checkout: string): Promise<void> {
  const settings = [WITH_HTTP, 'milena.log.format=json', 'milena.log.levels=kafka:WARN']
  await withBroker(checkout, [...ANY_PORT, ...settings], async ({ child }, client) => {
    for (const name of released.LOGGERS) assert.ok(await client.config(RESOURCE.brokerLogger, '1', name), name)
    const findEvent = () => child.lines.find((line) => line.startsWith('{') && line.includes('"milena.http"'))
    await until('a JSON log line', () => findEvent() !== undefined)
    const { time, level, message, logger } = JSON.parse(findEvent()!)
    assert.deepEqual(
      [new Date(time).toISOString(), level, typeof message, logger],
      [time, 'info', 'string', 'milena.http'],
    )
  })
}

async function checkHttp(checkout: string): Promise<void> {
  const settings = [WITH_HTTP, 'group.share.assignment.interval.ms=0']
  await withBroker(checkout, [...ANY_PORT, ...settings], async ({ child }, client) => {
    await write(client)
    await read(client)
    const origin = / at=(http:\S+)/.exec(child.lines.join('\n'))?.[1]
    for (const [route, [status, body]] of Object.entries(released.ROUTES)) {
      const [method = '', path] = route.split(' ')
      const response = await fetch(`${origin}${path}`, { method })
      const text = await response.text()
      assert.deepEqual([route, response.status, text], [route, status, body ?? text])
    }
    const response = await fetch(`${origin}/metrics`)
    assert.equal(response.headers.get('content-type'), 'text/plain; version=0.0.4; charset=utf-8')
    const scrape = await response.text()
    assertNoneMissing(released.SERIES, scrape.match(/^\w.*(?= \S+$)/gm) ?? [])
  })
}

async function checkLibrary(checkout: string): Promise<void> {
  const { name, bin, exports } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
  assert.deepEqual([name, bin.milena], ['milena', './dist/cli/milena.js'])
  const imported = await import(pathToFileURL(join(checkout, exports['.'].default)).href)
  const required = createRequire(join(checkout, 'package.json'))(name)
  for (const library of [imported, required]) {
    const { Broker, ConfigError } = library
    await assert.rejects(Broker.start({ properties: { 'num.partitions': 'many' } }), ConfigError)
    const data = emptyFolder()
    const broker = await Broker.start({ properties: { 'log.dirs': data, 'node.id': 7, 'broker.rack': undefined } })
    try {
      const address = { name: 'PLAINTEXT', host: '127.0.0.1', port: Number(broker.bootstrap.split(':')[1]) }
      assert.equal(broker.bootstrap, `127.0.0.1:${address.port}`)
      assert.deepEqual(broker.listeners, [{ address, advertised: address }])
      assert.deepEqual([broker.nodeId, broker.logDirs, broker.clusterId.length], [7, [data], 22])
      assert.ok(existsSync(join(data, 'meta.properties')))
      const samePort = { listeners: `PLAINTEXT://${broker.bootstrap}` }
      await assert.rejects(Broker.start({ properties: samePort }), { name: 'NetworkError', code: 'EADDRINUSE' })
      await assert.rejects(Broker.start({ properties: { 'log.dirs': data } }), { name: 'DiskError', reason: 'locked' })
    } finally {
      await Promise.all([broker.stop(), broker.stop()])
    }
  }
}

async function openApiOf(checkout: string) {
  const address = `127.0.0.1:${await reservePorts(1)}`
  return await withBroker(checkout, [...ANY_PORT, ...serviceProperties(address)], async () => {
    const { url } = await logIn(address)
    return await (await fetch(`${url}/openapi.json?flat=true`)).json()
  })
}

/** Kafka's own names are too many for a list, so the release is asked for them. */
function listedNames(checkout: string): Promise<string[]> {
  return withBroker(checkout, [...ANY_PORT, WITH_HTTP], async (_broker, client) => {
    await client.createTopic('any')
    const resources = [RESOURCE.broker, RESOURCE.topic, RESOURCE.group, RESOURCE.clientMetrics].map((resourceType) => {
      return { resourceType, resourceName: resourceType === RESOURCE.broker ? '1' : 'any', configurationKeys: null }
    })
    const request = { resources, includeSynonyms: false, includeDocumentation: false }
    const { results } = await client.ask('DescribeConfigs', 4, request)
    const { apiKeys } = await client.ask('ApiVersions', 0, {})
    return [
      ...results.flatMap(({ resourceType, configs }) => configs.map(({ name }) => `resource ${resourceType}: ${name}`)),
      ...apiKeys.flatMap(({ apiKey, minVersion, maxVersion }) =>
        Array.from({ length: maxVersion - minVersion + 1 }, (_, index) => `API ${apiKey} v${minVersion + index}`),
      ),
    ]
  })
}
