// npm run bench -- registry: look-ups by id beside a bare node:http server, and the load of 10,000 schemas.

import { freePorts } from '../test/clients/brokers.ts'
import { Child } from '../test/harness/child.ts'
import { until } from '../test/harness/until.ts'
import { BrokerProcess } from './load/broker.ts'
import { HttpConnection, httpRequest } from './queues/http-connection.ts'
import { cpuSeconds } from './sampler.ts'
import { median } from './statistics.ts'
import { markdown } from './table.ts'

const SCHEMA_COUNT = 10_000
const CONNECTIONS = 32
const WARM_UP_ROUNDS = 2
const ROUNDS = 5
const ROUND_MS = 3000
const RESTARTS = 3

/** It responds with its argument, and prints its port. */
const BARE_SERVER = `
  const body = Buffer.from(process.argv[1])
  const headers = { 'Content-Type': 'application/json', 'Content-Length': body.length }
  const server = require('node:http').createServer((_, response) => response.writeHead(200, headers).end(body))
  server.listen(0, '127.0.0.1', () => console.log(server.address().port))`

/** An Avro record of ten fields, in about 600 bytes. */
function schemaOf(index: number): string {
  const fields = Array.from({ length: 10 }, (_, at) => ({
    name: `field${at}`,
    type: ['null', 'string'],
    default: null,
  }))
  return JSON.stringify({ type: 'record', name: `Event${index}`, fields })
}

/** Sends the requests that `next` gives until it gives none. Resolves to their number per second. */
async function drive(address: string, next: () => Buffer | null): Promise<number> {
  const startMs = performance.now()
  let count = 0
  const work = async (): Promise<void> => {
    const connection = await HttpConnection.open(address)
    for (let request = next(); request !== null; request = next(), count++) await connection.send(request)
    connection.close()
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, work))
  return count / ((performance.now() - startMs) / 1000)
}

export async function registry(): Promise<void> {
  const address = `127.0.0.1:${await freePorts(1)}`
  const broker = await BrokerProcess.started('milena', { settings: [`milena.registry.listeners=http://${address}`] })
  const bare = new Child(process.execPath, ['-e', BARE_SERVER, JSON.stringify({ schema: schemaOf(SCHEMA_COUNT) })])
  const untilServed = () => until('the registry', () => broker.lines.some((line) => line.includes(' serves ')))
  const lookUps = Array.from({ length: SCHEMA_COUNT }, (_, at) => httpRequest('GET', `/schemas/ids/${at + 1}`, ''))
  const measure = async (at: string, pid: number) => {
    const before = cpuSeconds(pid)
    const endMs = performance.now() + ROUND_MS
    let index = 0
    const rate = await drive(at, () => (performance.now() < endMs ? lookUps[index++ % SCHEMA_COUNT]! : null))
    return { rate, perCpuSecond: index / (cpuSeconds(pid) - before) }
  }
  try {
    await untilServed()
    let left = SCHEMA_COUNT
    const registrations = await drive(address, () =>
      left-- > 0 ? httpRequest('POST', `/subjects/topic${left}-value/versions`, '', { schema: schemaOf(left) }) : null,
    )
    const rounds = []
    for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
      const ours = await measure(address, broker.pid)
      rounds.push({ ours, bare: await measure(`127.0.0.1:${bare.lines[0]}`, bare.pid!) })
    }
    rounds.splice(0, WARM_UP_ROUNDS)
    const loadsMs = []
    for (let restart = 0; restart < RESTARTS; restart++) {
      await broker.stop()
      await broker.start()
      await untilServed()
      const connection = await HttpConnection.open(address)
      const startMs = performance.now()
      await connection.send(lookUps.at(-1)!)
      loadsMs.push(performance.now() - startMs)
      connection.close()
    }
    const rows = [
      ['look-ups by id per second', Math.round(median(rounds.map(({ ours }) => ours.rate))), ''],
      [
        'the same ÷ a bare node:http server',
        median(rounds.map(({ ours, bare }) => ours.rate / bare.rate)),
        'floor 0.5, goal 0.8',
      ],
      [
        'that ratio per second of CPU time',
        median(rounds.map(({ ours, bare }) => ours.perCpuSecond / bare.perCpuSecond)),
        '',
      ],
      [`the first look-up after a start with ${SCHEMA_COUNT} schemas, ms`, median(loadsMs), 'floor 2000, goal 500'],
      ['new schemas per second', Math.round(registrations), ''],
    ]
    process.stdout.write(`${markdown({ title: 'The schema registry', columns: ['figure', 'median', ''], rows })}\n`)
  } finally {
    bare.kill('SIGKILL')
    await broker.dispose()
  }
}
