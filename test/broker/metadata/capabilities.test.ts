import t from 'tap'
import { awaitsUpgrade, isTooOld, MILENA_FEATURE, supports } from '../../../broker/metadata/features.ts'

const listing = (level: number) => ({ features: [{ name: 'milena.version', maxSupportedVersion: level }] })
const PEERS = { Kafka: { features: [] }, '0.7': listing(4), '0.8': listing(5), '0.9': listing(6) }
const namesOf = (test) => Object.keys(PEERS).filter((name) => test(PEERS[name]))

t.test('each release has the capabilities of its registration, also when the level of this one rises', async (t) => {
  MILENA_FEATURE.max++
  const able = namesOf((peer) => supports(peer, 'signedProofs'))
  const awaited = namesOf((peer) => awaitsUpgrade([peer], 'signedProofs'))
  MILENA_FEATURE.max--
  t.strictSame([able, awaited, namesOf(isTooOld)], [['0.9'], ['0.7', '0.8'], ['0.7']])
})
