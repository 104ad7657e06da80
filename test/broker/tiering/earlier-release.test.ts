// Release 0.2 in a cluster on etcd. It looks for tiered topics only at its start, and is a candidate for
// controller from before that check until it ends, also while it is not registered. As the controller it registers
// every broker, itself included. It reads `head` in each poll, and again for the compare of each take-over.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { EtcdCluster, WITHOUT_ETCD } from '../controller/backends/etcd/etcd-cluster.ts'
import { TIERING, TOPIC } from './harness.ts'

/** What `parseHead` of that release accepts. */
const RELEASED_HEAD = /^(0|[1-9]\d{0,9}):(0|[1-9]\d{0,14}):([\w-]+)$/
const PROPERTIES = { ...TIERING, 'milena.encryption.key.file': undefined }
const TIERED = { 'remote.storage.enable': 'true' }
const OPEN = { layout: 1, isHeadReadable: true }
const CLOSED = { layout: 2, isHeadReadable: false }

function seenByRelease({ etcd: { store } }: EtcdCluster) {
  const { layout } = JSON.parse(store.get('/milena/default/cluster')!)
  return { layout, isHeadReadable: RELEASED_HEAD.test(store.get('/milena/default/head')!) }
}

/** Collects what the release would see after each transaction that leaves a tiered topic in the log. */
function watch(cluster: EtcdCluster): Set<string> {
  const { store } = cluster.etcd
  const seen = new Set<string>()
  const txn = store.txn.bind(store)
  store.txn = (request) => {
    const response = txn(request)
    const hasTiered = store.keys.some((key) => store.get(key)!.includes('remote.storage.enable'))
    if (hasTiered && store.get('/milena/default/head') !== undefined) seen.add(JSON.stringify(seenByRelease(cluster)))
    return response
  }
  return seen
}

t.test('the release cannot take over from the transaction that tiers a topic until none is tiered', async (t) => {
  const cluster = new EtcdCluster(PROPERTIES)
  await cluster.startAll([1, 2])
  t.strictSame(seenByRelease(cluster), OPEN)
  const seen = watch(cluster)
  await createReplicated(await cluster.connect(1), TOPIC, [1, 2], TIERED)
  const first = cluster.controllerId!
  await cluster.stop(first)
  const second = await cluster.successorOf(first, 30_000)
  await cluster.start(first)
  t.strictSame([...seen], [JSON.stringify(CLOSED)])
  const request = { topicNames: [TOPIC], timeoutMs: 10_000 }
  const { responses } = await (await cluster.connect(second)).request('DeleteTopics', 5, request)
  t.equal(responses[0]!.errorCode, ErrorCode.NONE)
  t.strictSame(seenByRelease(cluster), OPEN)
})

for (const [name, configs, expected] of [
  ['closed to', TIERED, CLOSED],
  ['open to', {}, OPEN],
] as const) {
  t.test(`a cluster that is imported with the configs ${JSON.stringify(configs)} is ${name} the release`, async (t) => {
    const cluster = new EtcdCluster(PROPERTIES)
    await cluster.start(1, WITHOUT_ETCD)
    await createReplicated(await cluster.connect(1), TOPIC, [1], configs)
    await cluster.stop(1)
    const seen = watch(cluster)
    await cluster.start(1)
    t.strictSame([...seen], expected === CLOSED ? [JSON.stringify(CLOSED)] : [])
    t.strictSame(seenByRelease(cluster), expected)
  })
}
