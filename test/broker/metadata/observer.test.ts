// The observer against scripted responses that a Milena controller never gives, but Kafka's quorum does.

import t from 'tap'
import type { ControllerChannel, FetchedMetadata, LogPosition } from '../../../broker/metadata/controller-channel.ts'
import { PRODUCTION_METADATA_VERSION } from '../../../broker/metadata/features.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { MetadataObserver } from '../../../broker/metadata/observer.ts'
import { newRecord } from '../../../broker/metadata/records.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'

/** A batch that sets a config of the group `name`. */
function batch(offset: number, leaderEpoch: number, name: string): Uint8Array {
  const config = { resourceType: RESOURCE.group, resourceName: name, name: 'key', value: 'value' }
  const { bytes } = newRecord('ConfigRecord', PRODUCTION_METADATA_VERSION, config)
  const built = buildBatch({ leaderEpoch, timestamp: 1, records: [{ key: null, value: bytes }] })
  new DataView(built.buffer, built.byteOffset).setBigInt64(0, BigInt(offset))
  return built
}

function scripted(snapshot: Uint8Array = new Uint8Array()) {
  const positions: string[] = []
  let next: Partial<FetchedMetadata> = {}
  const channel: ControllerChannel = {
    fault: null,
    controllerId: 1,
    committedOffset: null,
    send: () => Promise.reject(new Error('an observer only fetches')),
    fetch: async ({ endOffset, epoch }: LogPosition) => {
      positions.push(`${endOffset}/${epoch}`)
      return { leaderEpoch: 5, highWatermark: -1, batches: [], isDiverged: false, snapshot: null, ...next }
    },
    fetchSnapshot: async (_id, position) => ({
      bytes: snapshot.subarray(position, position + 50),
      size: snapshot.length,
    }),
  }
  const observer = new MetadataObserver(channel)
  /** The groups in the image after this response, and those that its delta names. */
  const respond = async (response: Partial<FetchedMetadata>) => {
    next = response
    await observer.fetch()
    const { image, delta } = observer.publish()
    const names = Array.from(image.configs, ([{ name }]) => name).sort()
    return { names, changed: delta.changedConfigs.map(({ name }) => name).sort() }
  }
  return { respond, positions }
}

t.test('records above the high watermark are held back, and dropped on a diverging epoch', async (t) => {
  const { respond, positions } = scripted()
  t.strictSame((await respond({ batches: [batch(0, 1, 'a'), batch(1, 2, 'lost')], highWatermark: 1 })).names, ['a'])
  t.strictSame((await respond({ isDiverged: true, highWatermark: 2 })).names, ['a'])
  t.strictSame((await respond({ batches: [batch(1, 3, 'b')], highWatermark: 1 })).names, ['a'])
  t.strictSame((await respond({ highWatermark: 2 })).names, ['a', 'b'])
  t.strictSame(positions, ['0/0', '2/2', '1/1', '2/3'])
})

t.test("a cut batch and one of a later epoch than the controller's are fetched again", async (t) => {
  const { respond, positions } = scripted()
  await respond({ batches: [Buffer.concat([batch(0, 1, 'a'), batch(1, 1, 'b').subarray(0, 70)])], highWatermark: 2 })
  t.strictSame((await respond({ batches: [batch(1, 6, 'b')], highWatermark: 2 })).names, ['a'])
  await respond({})
  t.strictSame(positions, ['0/0', '1/1', '1/1'])
})

t.test('a corrupt batch or snapshot, or a gap, fails the fetch', async (t) => {
  const corrupt = batch(0, 1, 'a').fill(7, -3)
  const { respond } = scripted(corrupt)
  await t.rejects(respond({ batches: [corrupt], highWatermark: 1 }), { name: 'ControllerUnavailable' })
  await t.rejects(respond({ batches: [batch(1, 1, 'a')], highWatermark: 2 }), { name: 'ControllerUnavailable' })
  await t.rejects(respond({ snapshot: { endOffset: 9, epoch: 1 } }), /snapshot 9-1 is corrupt/)
  t.strictSame((await respond({})).names, [])
})

t.test('a snapshot replaces the image, and the delta has only the differences', async (t) => {
  const { respond, positions } = scripted(Buffer.concat([batch(0, 4, 'kept'), batch(1, 4, 'new')]))
  await respond({ batches: [batch(0, 1, 'kept'), batch(1, 1, 'gone'), batch(2, 1, 'held')], highWatermark: 2 })
  t.strictSame(await respond({ snapshot: { endOffset: 9, epoch: 4 } }), {
    names: ['kept', 'new'],
    changed: ['gone', 'new'],
  })
  t.strictSame((await respond({ highWatermark: 9 })).changed, [])
  t.equal(positions.at(-1), '9/4')
})

t.test('a controller that lacks committed records is not followed', async (t) => {
  const { respond } = scripted()
  await respond({ batches: [batch(0, 1, 'a'), batch(1, 1, 'b')], highWatermark: 2 })
  await t.rejects(respond({ isDiverged: true }), { name: 'MetadataLost' })
  await t.rejects(respond({ snapshot: { endOffset: 1, epoch: 1 } }), { name: 'MetadataLost' })
})

t.test('after an interruption, a log with another batch at the same offset and epoch is not followed', async (t) => {
  const { respond, positions } = scripted()
  const interrupt = () => t.rejects(respond({ batches: [batch(9, 1, 'gap')] }), { name: 'ControllerUnavailable' })
  await respond({ batches: [batch(0, 1, 'a'), batch(1, 1, 'b')], highWatermark: 2 })
  await interrupt()
  t.strictSame((await respond({ batches: [batch(1, 1, 'b')], highWatermark: 2 })).names, ['a', 'b'])
  await interrupt()
  await t.rejects(respond({ batches: [batch(1, 1, 'regrown')], highWatermark: 2 }), { name: 'MetadataLost' })
  t.strictSame(positions, ['0/0', '2/1', '1/1', '2/1', '2/1', '1/1'])
})
