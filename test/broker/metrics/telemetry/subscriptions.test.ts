import t from 'tap'
import { loadEngine, Matcher } from '../../../../broker/config/client-metrics/matcher.ts'
import { type MetadataImage, RESOURCE } from '../../../../broker/metadata/image.ts'
import { ClientTelemetry } from '../../../../broker/metrics/telemetry/client-telemetry.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { apis } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { type Client, SimulatedBroker } from '../../../harness/broker.ts'

const TELEMETRY: readonly number[] = [apis.GetTelemetrySubscriptions.key, apis.PushTelemetry.key]

async function advertised(client: Client): Promise<number[]> {
  const { apiKeys } = await client.request('ApiVersions', 0, {})
  return apiKeys.map(({ apiKey }) => apiKey).filter((apiKey) => TELEMETRY.includes(apiKey))
}

/** A value of null deletes the key. */
async function alter(client: Client, name: string, value: string | null) {
  const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
  const resources = [{ resourceType: RESOURCE.clientMetrics, resourceName: 'subscription', configs }]
  return (await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0]!
}

t.test('without metrics, the telemetry APIs are advertised while a subscription exists', async (t) => {
  const world = await SimulatedBroker.start(t)
  let client = await world.connect()
  t.strictSame(await advertised(client), [])
  await alter(client, 'metrics', '*')
  t.strictSame(await advertised(client), TELEMETRY)
  await world.stop()
  await world.restart()
  client = await world.connect()
  t.strictSame(await advertised(client), TELEMETRY)
  await alter(client, 'metrics', null)
  t.strictSame(await advertised(client), [])
  const response = await client.request('GetTelemetrySubscriptions', 0, { clientInstanceId: ZERO_UUID })
  t.equal(response.errorCode, ErrorCode.NONE, 'a client that saw them earlier is still served')
  await world.stop()
})

t.test('a pattern that matches in Java matches here or is refused', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect('shop')
  await alter(client, 'metrics', '*')
  for (const pattern of ['\\p{Alpha}+', '[a-z&&[^b]]+', '[a-o[p-z]]+', '\\u0073hop', 'shop\\Z', '(?x)sh op', '\\w++']) {
    t.equal((await alter(client, 'match', `client_id=${pattern}`)).errorCode, ErrorCode.INVALID_CONFIG, pattern)
  }
  for (const pattern of ['\\p{L}+', '[a-z][a-z\\[]+', '(?i)SHOP', '\\Qshop\\E']) {
    t.equal((await alter(client, 'match', `client_id=${pattern}`)).errorCode, ErrorCode.NONE, pattern)
    const response = await client.request('GetTelemetrySubscriptions', 0, { clientInstanceId: ZERO_UUID })
    t.strictSame(response.requestedMetrics, ['*'], pattern)
  }
  await world.stop()
})

t.test('a pattern engine that cannot be loaded is reported, and loaded later', async (t) => {
  const { host, logger } = simulate(1).node('broker')
  let canLoad = false
  const matcher = new Matcher(() => {
    if (!canLoad) throw new Error('too many open files')
    return loadEngine()
  })
  const telemetry = new ClientTelemetry(host, { maxSize: () => 1000, areMetricsServed: false }, matcher)
  const values = new Map(Object.entries({ metrics: '*', match: 'client_id=shop.*' }))
  const image = { configs: { of: () => values } } as unknown as MetadataImage
  telemetry.apply(image, [{ type: RESOURCE.clientMetrics, name: 'shops' }])
  t.match(logger.lines().join('\n'), /WARN .*matches no client subscription=shops .*too many open files/)
  const software = { client_software_name: '', client_software_version: '' }
  const asker = { client_id: 'shop', ...software, client_source_address: '', client_source_port: '', connectionId: 1 }
  const requested = () => {
    const instance = telemetry.subscribe('QUFBQUFBQUFBQUFBQUFBQQ', asker)
    return typeof instance === 'number' ? instance : instance.metrics
  }
  t.strictSame(requested(), [])
  canLoad = true
  t.strictSame(requested(), ['*'])
})

t.test("a pattern matches a client's IPv6 address in the short form and in Kafka's", async (t) => {
  const matcher = new Matcher()
  matcher.load()
  const matches = (expression: string) =>
    matcher.isMatch(
      { match: [{ attribute: 'client_source_address', expression }] },
      { client_source_address: 'fd00::1' },
    )
  t.strictSame(['fd00::1', 'fd00:0:0:0:.*', 'fd00:0:0:1:.*'].map(matches), [true, true, false])
})
