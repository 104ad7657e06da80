// The properties that bound connections, as a server reads them.

import { test } from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { MetadataImage, RESOURCE } from '../../../broker/metadata/image.ts'
import { newRecord } from '../../../broker/metadata/records.ts'
import { MetadataReplay } from '../../../broker/metadata/replay.ts'
import { serverLimits } from '../../../broker/network/server-limits.ts'
import { type Network, NetworkError } from '../../../host/network.ts'
import { SimulatedLogger } from '../../../host/simulated/logger.ts'

const name = 'max.connections.per.ip.overrides'

let nowMs = 0
const clock = { now: () => nowMs, monotonic: () => nowMs }
const logger = new SimulatedLogger(() => 0)

test('overrides for hosts are parsed once, and again when they change', (t) => {
  const config = new BrokerConfig({ [name]: 'a:1,b:2' })
  const limits = serverLimits(config, { clock, network: networkOf(() => Promise.resolve([])), logger })
  const first = limits.maxConnectionsPerIpOverrides
  t.same(new Map(first), new Map(Object.entries({ a: 1, b: 2 })))
  t.equal(limits.maxConnectionsPerIpOverrides, first)

  const replay = new MetadataReplay(MetadataImage.empty)
  const change = { resourceType: RESOURCE.broker, resourceName: '', name, value: 'a:3' }
  replay.addRecords([newRecord('ConfigRecord', 33, change)], 0, 1, 0)
  config.apply(replay.publish().image.configs, null)
  t.same(new Map(limits.maxConnectionsPerIpOverrides), new Map(Object.entries({ a: 3 })))
  t.end()
})

test('hosts are known by their addresses, whatever they are called, and as soon as somebody knows them', async (t) => {
  let isThere = false
  const network = networkOf((host) =>
    host === 'late' && !isThere ? Promise.reject(new NetworkError('ENOTFOUND', host)) : Promise.resolve([`of ${host}`]),
  )
  const limits = serverLimits(new BrokerConfig({ [name]: 'one:2,late:3' }), { clock, network, logger })
  const counts = async () => {
    const now = () => Object.fromEntries(limits.maxConnectionsPerIpOverrides)
    now()
    for (let turn = 0; turn < 3; turn++) await Promise.resolve()
    return now()
  }
  t.same(await counts(), { one: 2, 'of one': 2, late: 3 })
  t.match(logger.lines().join(), /names a host that is not known.*late.*ENOTFOUND/)
  isThere = true
  nowMs += 60_000
  t.match(await counts(), { 'of late': 3 })
})

function networkOf(addressesOf: Network['addressesOf']): Network {
  return { addressesOf } as Network
}
