// What a restore reads of a tier, and which node downloads it.

import t from 'tap'
import { MetadataImage } from '../../../broker/metadata/image.ts'
import { placeDownloads } from '../../../broker/tiering/restore/download-placement.ts'
import { progressOf } from '../../../broker/tiering/restore/download-status.ts'
import { isCommittedInTier, savedRecords } from '../../../broker/tiering/restore/saved-records.ts'
import { StoreError } from '../../../host/object-store.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { encodeHead } from '../../../storage/remote/manifest.ts'

const objects = new Map<string, Uint8Array>()
const store = {
  get: async (key) => objects.get(key.split('/').at(-1)) ?? Promise.reject(new StoreError('missing', key)),
}

function extent(name: string, baseOffset: number, endOffset: number, head: object = { blocks: [], aborted: [] }) {
  const bytes = encodeHead(head)
  if (name !== 'lost') objects.set(name, bytes)
  const level = 'extents' in head ? 1 : 0
  return { name, baseOffset, endOffset, level, size: 0, headSize: bytes.length, headCrc: crc32c(bytes) }
}

const aborted = [
  ['7', 31, 45],
  ['8', 30, 32],
]
const inPage = [extent('a', 15, 20), extent('b', 30, 40, { blocks: [], aborted })]
const extents = [extent('lost', 0, 10, { extents: [] }), extent('page', 15, 40, { extents: inPage })]
const saved = { startOffset: 40, endOffset: 40, tier: { startOffset: 0, endOffset: 40, extents } }
const source = { key: 'id/0', hasNewId: true, saved }

t.test('reading goes on behind a lost page, and names once each range that was never uploaded', async (t) => {
  const ranges = (await Array.fromAsync(savedRecords(store, source, new Map()))).flat()
  t.strictSame(
    ranges.map(({ endOffset, batches }) => `${batches instanceof StoreError ? 'gap' : 'records'} to ${endOffset}`),
    ['gap to 10', 'gap to 15', 'records to 20', 'gap to 30', 'records to 40'],
  )
})

t.test('the tier decides a transaction whose marker lies behind its end', async (t) => {
  t.equal(await isCommittedInTier(store, source, 7n, 31), false)
  t.equal(await isCommittedInTier(store, source, 8n, 33), true)
  t.equal(await isCommittedInTier(store, source, 8n, 40), false, 'one that begins behind the tier is undecided')
})

function statusOf(sizes: number[], brokers: object[], download = {}, replicas = {}) {
  const partitions = sizes.map(() => ({ replicas: [1], addingReplicas: [], removingReplicas: [], ...replicas }))
  return {
    image: MetadataImage.empty,
    topics: [{ topic: { id: 'id', name: 'a', partitions }, download, sizes, doneSize: 0, problem: null }],
    brokers: new Map(brokers.map((one, at) => [at + 1, { freeSize: Infinity, leftSize: 0, ...one }])),
    targets: brokers.map((_, at) => at + 1),
  }
}

const place = (status) => runBlocking(placeDownloads(status, () => false))
const holdersOf = (status) => place(status).moves.map(({ brokerId }) => brokerId)

t.test('partitions go where they fit, or where the operator has reassigned them', async (t) => {
  t.strictSame(holdersOf(statusOf([90, 10, 10, 10], [{}, {}])), [1, 2, 2, 2])
  t.strictSame(holdersOf(statusOf([50, 50, 10], [{ freeSize: 20 }, {}])), [2, 2, 1])
  const reassigned = { replicas: [2, 1], addingReplicas: [2], removingReplicas: [1] }
  t.strictSame(holdersOf(statusOf([1], [{}, {}], { isPlaced: true }, reassigned)), [2])
  const full = statusOf([50, 50], [{ freeSize: 80 }])
  t.match(progressOf(full, place(full).unplaced), { leftMs: null, topics: [{ problem: /no node has the disk space/ }] })
})

t.test('the slowest broker decides the time left', async (t) => {
  const brokers = [{ leftSize: 900, bytesPerMs: 9 }, { leftSize: 400, bytesPerMs: 2 }, { bytesPerMs: 0 }]
  t.equal(progressOf(statusOf([1], brokers, { isPlaced: true }), new Set()).leftMs, 200)
})
