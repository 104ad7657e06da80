// Whatever clients push, a scrape stays valid and the broker's own metrics stay its own.

import t, { type Test } from 'tap'
import { metricName } from '../../../../broker/metrics/telemetry/series-names.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { SimulatedBroker } from '../../../harness/broker.ts'
import { seed } from '../../../host/implementations.ts'
import { HTTP_PORT, request } from '../endpoints/scraper.ts'
import { attribute, bytes, double, flag, pushed, text } from './otlp-encoder.ts'

const NAMES = ['process.cpu.seconds.total', 'kafka_brokers', 'milena-info', 'up', '__x', 'a.b', 'a_b', '1', 'é', 'a\nb']
const KEYS = ['__name__', '..name..', '__proto__', 'k.1', 'k_1', 'client.id', 'client_instance_id', '1', 'le', '"\n']
const VALUES = ['', 'v', 'a"b\\', 'x\n# TYPE y']

const start = (t: Test) => SimulatedBroker.start(t, { 'milena.http.listeners': `http://broker:${HTTP_PORT}` })
const scrape = async (world: SimulatedBroker) =>
  Buffer.concat((await request(world, 'GET', '/metrics')).body).toString()

async function push(t: Test, world: SimulatedBroker, metrics: Uint8Array): Promise<void> {
  const client = await world.connect('pusher')
  const subscription = await client.request('GetTelemetrySubscriptions', 0, { clientInstanceId: ZERO_UUID })
  const { clientInstanceId, subscriptionId } = subscription
  const fields = { clientInstanceId, subscriptionId, terminating: false, compressionType: 0, metrics }
  t.equal((await client.request('PushTelemetry', 0, fields)).errorCode, ErrorCode.NONE)
}

/** The lines that break a rule of Prometheus's text format. */
function faultsOf(scraped: string): string[] {
  const seen = new Set<string>()
  const isNew = (key: string) => !seen.has(key) && Boolean(seen.add(key))
  let family = ''
  return scraped
    .trimEnd()
    .split('\n')
    .filter((line) => {
      const [, keyword, declared] = /^# (HELP|TYPE) ([a-zA-Z_]\w*) .+$/.exec(line) ?? []
      if (declared !== undefined) {
        family = declared
        return !isNew(`${keyword} ${declared}`)
      }
      const [, name, labelText = ''] =
        /^(\w+)(?:\{((?:[a-zA-Z_]\w*="(?:[^"\\]|\\["n\\])*",?)+)\})? \S+$/.exec(line) ?? []
      const labels = [...labelText.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)]
      const labelNames = labels.map((label) => label[1]!)
      if (name !== family || new Set(labelNames).size < labels.length) return true
      const identity = labels.filter((label) => label[2] !== '').map(([whole]) => whole)
      return labelNames.some((one) => one.startsWith('__')) || !isNew(`${name} ${identity.sort()}`)
    })
}

t.test('names, labels and types that collide give a valid scrape', async (t) => {
  t.comment(`SEED=${seed}`)
  const world = await start(t)
  const { random } = world.simulation
  const pick = (among: readonly string[]) => among[random.below(among.length)]!
  for (let client = 0; client < 3; client++) {
    const metrics = Array.from({ length: 1000 }, () => {
      const attributes = Array.from({ length: random.below(4) }, () => attribute(7, pick(KEYS), pick(VALUES)))
      const point = bytes(1, double(4, 42), ...attributes)
      return bytes(2, text(1, pick(NAMES)), random.below(2) === 0 ? bytes(5, point) : bytes(7, point, flag(3, 1)))
    })
    await push(t, world, pushed(...metrics))
  }
  const scraped = await scrape(world)
  t.strictSame(faultsOf(scraped), [])
  t.strictSame(scraped.match(/^(kafka_brokers|up|process_cpu_seconds_total)\b.*/gm), ['kafka_brokers 1'])
  t.match(scraped, /^client_kafka_brokers\{.* 42$/m)
  t.strictSame(
    new Set(scraped.match(/[{,]client_id="[^"]*"/g)?.map((one) => one.slice(1))),
    new Set(['client_id="pusher"']),
  )
  await world.stop()
})

t.test('no client can take the name of a family of the broker', async (t) => {
  const world = await start(t)
  const names = Array.from((await scrape(world)).matchAll(/^# TYPE (\w+)/gm), ([, name]) => name!)
  t.ok(names.length > 30)
  t.strictSame(
    names.filter((name) => metricName(name) === name),
    [],
  )
  await world.stop()
})
