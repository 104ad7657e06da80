// Which positions a history continues, and which of several histories a recovery takes.

import t from 'tap'
import { choose } from '../../../broker/controller/backends/recovery/choice.ts'
import { logSource } from '../../../broker/controller/backends/recovery/sources.ts'
import { featureRecords } from '../../../broker/controller/log/bootstrap.ts'
import { continues, MAX_TERMS, positionOf, termRecords, termsOf } from '../../../broker/metadata/history.ts'
import { MetadataImage } from '../../../broker/metadata/image.ts'
import { brokerRecord } from '../../../broker/metadata/image-records.ts'
import type { MetadataRecord } from '../../../broker/metadata/records.ts'
import { MetadataReplay } from '../../../broker/metadata/replay.ts'

function grow(image: MetadataImage, count: number, records: MetadataRecord[] = [], epoch = image.epoch) {
  const replay = new MetadataReplay(image)
  replay.addRecords(records, image.offset + count, epoch, 0)
  return replay.publish().image
}

/** A control record, and the term's own. */
function elect(image: MetadataImage, id: string, timeMs = 0) {
  const term = { id, priorEndOffset: image.offset + 1, offset: image.offset + 2, epoch: image.epoch + 1, timeMs }
  return grow(image, 2, termRecords(image, term), term.epoch)
}

const uuid = (text: string) => text.padEnd(22, 'A')

function register(image: MetadataImage, id: number, process: string, disk = `disk${id}`) {
  const broker = { id, epoch: BigInt(image.offset + 1), incarnationId: uuid(process), logDirs: [uuid(disk)] }
  const rest = { endPoints: [], features: [], rack: null, fenced: false, inControlledShutdown: false }
  return grow(image, 1, [brokerRecord(image.metadataVersion, { ...broker, ...rest, cordonedLogDirs: null })])
}

const formatted = grow(MetadataImage.empty, 10, featureRecords(), 0)
const withBrokers = (image: MetadataImage) => [1, 2, 3].reduce((all, id) => register(all, id, 'first'), image)
const backup = withBrokers(elect(formatted, 'a'))

const chosen = (images: Record<string, MetadataImage>) =>
  choose(Object.entries(images).map(([name, image]) => ({ ...logSource(image), name }))).map(({ name }) => name)

t.test('in every small tree of histories, a state continues exactly its ancestors', async (t) => {
  const paths = new Map([['', backup]])
  for (const [path, image] of paths) {
    if (path.length === 4) continue
    paths.set(`${path}w`, grow(image, 1))
    for (const step of 'xy') paths.set(path + step, elect(image, path + step))
  }
  const wrong = [...paths].flatMap(([path, image]) =>
    [...paths].flatMap(([other, at]) => (continues(image, positionOf(at)) === path.startsWith(other) ? [] : [other])),
  )
  t.equal(paths.size, 121)
  t.strictSame(wrong, [])
})

t.test("a history continues a position between an election's control record and its term", async (t) => {
  t.ok(continues(elect(backup, 'b'), positionOf(grow(backup, 1, [], backup.epoch + 1))))
})

t.test('the history is bounded, and still continues a position from before its oldest term', async (t) => {
  let image = backup
  for (let count = 0; count < MAX_TERMS + 2; count++) image = elect(image, `term${count}`)
  t.equal(termsOf(image).length, MAX_TERMS)
  t.ok(continues(image, positionOf(backup)))
  t.notOk(continues(image, positionOf(elect(grow(backup, 100), 'other'))))
})

t.test('the original wins against a longer fork, whatever the clocks say', async (t) => {
  const fork = grow(register(elect(backup, 'fork', 1), 1, 'second', 'new'), 1000)
  t.strictSame(chosen({ fork, backup, original: grow(backup, 1) }), ['original'])
  t.strictSame(chosen({ fork, original: register(elect(backup, 'b', 2), 2, 'second') }), ['original'])
})

t.test('the operator chooses if most nodes have run on the fork, or if no term shows the original', async (t) => {
  const fork = register(register(elect(backup, 'fork'), 1, 'second'), 2, 'second')
  t.strictSame(chosen({ fork, original: grow(backup, 1) }), ['fork', 'original'])
  const old = withBrokers(formatted)
  t.strictSame(chosen({ fork: grow(register(old, 1, 'second'), 9), original: grow(old, 3) }), ['fork', 'original'])
})
