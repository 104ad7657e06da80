// Consumers whose fetch sessions grow, shrink, lose their place and change kind, under limits of every size.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batch, Topic } from '../scenarios/data.ts'
import type { Session } from '../session.ts'
import { Walk } from './walk.ts'

interface Consumer {
  readonly version: number
  readonly sessionId: number
  readonly epoch: number
}

/** Between these Kafka fills up the limit with a piece of the next batch: a row of test/conformance/accepted.md. */
const SIZES = [1, 1 << 20]
const PARTITIONS = [3, 1, 2]
const ABSENT_ID = 'unknown-unknown-unknow'

export async function fetches(s: Session, seed: number): Promise<void> {
  const walk = new Walk(s, 'fetches', seed)
  const { random } = walk
  const topics: Topic[] = []
  for (const [index, count] of PARTITIONS.entries())
    topics.push(await Topic.create(s, walk.name(`topic-${index}`), count))
  const ends = PARTITIONS.map((count) => Array.from({ length: count }, () => 0))
  const consumers: (Consumer | null)[] = [null, null, null]

  const add = async () => {
    const at = random.below(topics.length)
    const index = random.below(PARTITIONS[at]!)
    const count = random.between(1, 4)
    const records = batch(count, { value: 'v'.repeat(random.pick([1, 50, 400])) })
    await s.get('Produce', 9, topics[at]!.produceBody(records, {}, index))
    ends[at]![index]! += count
  }
  const trim = async () => {
    const at = random.below(topics.length)
    const partitionIndex = random.below(PARTITIONS[at]!)
    const offset = BigInt(random.below(ends[at]![partitionIndex]! + 1))
    const partitions = [{ partitionIndex, offset }]
    const body = { topics: [{ name: topics[at]!.name, partitions }], timeoutMs: 120_000 }
    await s.get('DeleteRecords', 2, body)
  }
  const offsetIn = (end: number) => BigInt(random.chance(0.9) ? random.below(end + 1) : random.pick([-1, end + 3]))
  /** Of some topics some partitions, also such as there are not. */
  const some = <T>(row: (partition: number, end: number) => T, chance: number) =>
    topics.flatMap(({ name, id }, at) => {
      const asked = ends[at]!.flatMap((end, partition) => (random.chance(chance) ? [row(partition, end)] : []))
      if (random.chance(0.03)) asked.push(row(7, 0))
      return asked.length === 0
        ? []
        : [{ topic: name, topicId: random.chance(0.98) ? id : ABSENT_ID, partitions: asked }]
    })
  const fetch = async () => {
    const who = random.below(consumers.length)
    const known = consumers[who]!
    const opens = known === null || random.chance(0.1)
    const { sessionId, epoch } = opens ? { sessionId: known?.sessionId ?? 0, epoch: 0 } : known
    const version = known === null || random.chance(0.03) ? walk.version('Fetch', 7) : known.version
    const sessionEpoch = random.chance(0.95) ? epoch : random.pick([-1, 0, epoch + 1])
    const partitionMaxBytes = random.pick(SIZES)
    const rows = some(
      (partition, end) => ({ partition, fetchOffset: offsetIn(end), partitionMaxBytes }),
      opens ? 0.7 : random.pick([0, 0.1, 0.3]),
    )
    const forgottenTopicsData =
      opens || random.chance(0.7)
        ? []
        : some((partition) => partition, 0.3).map((one) => ({ ...one, partitions: [...one.partitions] }))
    const maxBytes = random.pick(SIZES)
    const told = rows.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, fetchOffset }) => `${topic.slice(-1)}-${partition} from ${fetchOffset}`),
    )
    const response = await walk.ask(
      `consumer ${who} ${opens ? 'opens' : 'goes on'} at ${sessionEpoch}, ${maxBytes} bytes: ${told}`,
      'Fetch',
      version,
      {
        ...{ maxWaitMs: 0, minBytes: 0, maxBytes, isolationLevel: random.below(2) },
        ...{ sessionId, sessionEpoch, topics: rows, forgottenTopicsData },
      },
    )
    if (response?.errorCode !== ErrorCode.NONE) return
    consumers[who] =
      response.sessionId === 0 ? null : { version, sessionId: response.sessionId, epoch: sessionEpoch + 1 }
  }

  await walk.steps(200, [
    [3, add],
    [1, trim],
    [12, fetch],
  ])
}
