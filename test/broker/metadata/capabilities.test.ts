import t from 'tap'
import { awaitsUpgrade, MILENA_FEATURE, supports } from '../../../broker/metadata/features.ts'

const listing = (levels: Record<string, number>) => ({
  features: Object.entries(levels).map(([name, level]) => ({ name: `milena.${name}`, maxSupportedVersion: level })),
})

const PEERS = {
  Kafka: listing({}),
  '0.2': listing({ version: 1 }),
  '0.3': listing({ version: 2, tiering: 1, 'master.key': 1 }),
  '0.4': listing({ version: 2, tiering: 2, 'master.key': 2, mirrors: 1 }),
}

const namesOf = (test) => Object.keys(PEERS).filter((name) => test(PEERS[name]))
const supporting = (capability) => namesOf((peer) => supports(peer, capability))
const awaited = (capability) => namesOf((peer) => awaitsUpgrade([peer], capability))

t.test('each release has the capabilities of its registration', async (t) => {
  t.strictSame(supporting('tiering'), ['0.3', '0.4'])
  t.strictSame(supporting('restorePoints'), ['0.4'])
  t.strictSame(supporting('mirrors'), ['0.4'])
  t.strictSame(awaited('dataKeyAnnotations'), ['0.3'])
})

t.test('a higher level of this release takes no capability from earlier ones', async (t) => {
  MILENA_FEATURE.max++
  const found = ['severalCores', 'singleSignOn', 'deadLetterSetters', 'manyDeliveryAttempts', 'tieredQueues'].map(
    awaited,
  )
  MILENA_FEATURE.max--
  t.strictSame(found, Array(5).fill(['0.2']))
})
