// Limits the bandwidth of reassignments (KIP-73), with the same configs as kafka-reassign-partitions.
//
// A throttle has two parts: lists of replicas on the topics, and rates on the brokers. The lists are set first and
// removed last, so whatever an interrupted run leaves behind is found by its lists. Other tools share these configs,
// and Kafka stores no others for us, so a list says which part is ours, in entries for brokers that do not exist:
//
//   0:1,0:2,  1000:2147483645,  52428800:2147483647,  7:3
//   │         │                 │                     └─ the entries of others, which stay
//   │         │                 └─ the end of our part, with the rate that we have set
//   │         └─ the rate that broker 1 had before, and gets back
//   └─ our replicas
//
// The list `*` is an operator's permanent throttle, and is never changed.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { byTopic } from '../partitions.ts'
import { addedReplicas, type Move } from '../planner/layout.ts'
import { liveBrokerIds } from './cluster.ts'
import { alterConfigs, alterTopicConfigs, describeConfigs, describeTopicConfigs } from './configs.ts'
import { listTopics } from './topics.ts'

const SIDES = ['leader', 'follower'] as const
type Side = (typeof SIDES)[number]

const listName = (side: Side): string => `${side}.replication.throttled.replicas`
const rateName = (side: Side): string => `${side}.replication.throttled.rate`

const ALL_REPLICAS = '*'
const END_ID = 2 ** 31 - 1
const formerRateId = (brokerId: number): number => END_ID - 1 - brokerId
/** Kafka's default. */
const NO_RATE = '9223372036854775807'

interface List {
  readonly topic: string
  readonly side: Side
  readonly own: readonly string[]
  readonly others: readonly string[]
}

/** Each broker then sends and fetches at most `bytesPerSecond` for the moves. */
export async function setThrottles(client: KafkaClient, moves: readonly Move[], bytesPerSecond: number): Promise<void> {
  const copying = new Map(byTopic(moves.filter((move) => addedReplicas(move).length > 0)))
  if (copying.size === 0) return
  const lists = await readLists(client)
  const brokersOf = (own: readonly Move[]) => new Set(own.flatMap(({ from, to }) => [...from, ...to]))
  const involved = brokersOf([...copying.values()].flat())
  const rates = await readRates(
    client,
    (await liveBrokerIds(client)).filter((id) => involved.has(id)),
  )
  const recorded = recordedRates(lists)
  const extended = lists.flatMap((list) => {
    const { topic, side, own, others } = list
    const ofTopic = copying.get(topic)
    if (ofTopic === undefined || others.includes(ALL_REPLICAS)) return []
    const replicas = ofTopic
      .flatMap((move) => (side === 'leader' ? move.from : addedReplicas(move)).map((id) => `${move.partition}:${id}`))
      .filter((entry) => !others.includes(entry))
    const formerRates = [...brokersOf(ofTopic)].flatMap((id) => {
      const former = recorded[side].get(formerRateId(id))?.[0] ?? rates.get(id)?.[side]
      return former === undefined ? [] : `${former ?? NO_RATE}:${formerRateId(id)}`
    })
    const end = `${bytesPerSecond}:${END_ID}`
    return { ...list, own: [...new Set([...own, ...replicas, ...formerRates].filter((entry) => entry !== end)), end] }
  })
  await writeLists(client, extended)
  const restorable = recordedRates([...lists, ...extended])
  await writeRates(client, rates, (side, id, rate) => {
    // If all lists are `*`, nothing can record the change, and only a missing rate is set.
    const maySet = restorable[side].has(formerRateId(id)) || (extended.length === 0 && rate === null)
    return maySet ? String(bytesPerSecond) : undefined
  })
}

/**
 * Removes what setThrottles has set, in this process or another, and restores the rates that it has replaced. A rate
 * that someone has changed since then stays. Resolves to whether there were any such throttles.
 */
export async function removeThrottles(client: KafkaClient): Promise<boolean> {
  const lists = (await readLists(client)).filter(({ own }) => own.length > 0)
  if (lists.length === 0) return false
  const recorded = recordedRates(lists)
  const ownRates = SIDES.flatMap((side) => recorded[side].get(END_ID) ?? [])
  const rates = await readRates(client, await liveBrokerIds(client))
  await writeRates(client, rates, (side, id, rate) => {
    const [former] = recorded[side].get(formerRateId(id)) ?? []
    if (rate !== null && !ownRates.includes(rate)) return undefined
    return former === NO_RATE ? null : former
  })
  await writeLists(
    client,
    lists.map((list) => ({ ...list, own: [] })),
  )
  return true
}

/** Both lists of every topic. */
async function readLists(client: KafkaClient): Promise<List[]> {
  const names = (await listTopics(client, { includeInternal: true })).map(({ name }) => name)
  const configs = await describeTopicConfigs(client, names, { keys: SIDES.map(listName) })
  return [...configs].flatMap(([topic, values]) =>
    SIDES.map((side) => {
      const text = values.find(({ name }) => name === listName(side))?.value ?? ''
      const entries = text === '' || text === 'none' ? [] : text.split(',').map((entry) => entry.trim())
      const ownCount = entries.findLastIndex((entry) => entry.endsWith(`:${END_ID}`)) + 1
      return { topic, side, own: entries.slice(0, ownCount), others: entries.slice(ownCount) }
    }),
  )
}

async function writeLists(client: KafkaClient, lists: readonly List[]): Promise<void> {
  const changes = Array.from(
    Map.groupBy(lists, ({ topic }) => topic),
    ([topic, ofTopic]) => {
      const texts = ofTopic.map(({ side, own, others }) => [listName(side), [...own, ...others].join() || null])
      return [topic, Object.fromEntries(texts)] as const
    },
  )
  const errors = await alterTopicConfigs(client, new Map(changes))
  const error = errors.find(({ errorCode }) => errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (error !== undefined) throw error
}

/** For each side, the first numbers of our entries by their second. */
function recordedRates(lists: readonly List[]): Record<Side, Map<number, string[]>> {
  const recorded = { leader: new Map<number, string[]>(), follower: new Map<number, string[]>() }
  for (const { side, own } of lists) {
    for (const entry of own) {
      const [rate = '', id] = entry.split(':')
      const known = recorded[side].get(Number(id)) ?? []
      known.push(rate)
      recorded[side].set(Number(id), known)
    }
  }
  return recorded
}

/** By broker id. A rate is null if the broker has none of its own, or hides it. */
async function readRates(client: KafkaClient, brokerIds: readonly number[]) {
  const described = brokerIds.map(async (id) => {
    const entries = await describeConfigs(client, { type: 'broker', name: String(id) }, { keys: SIDES.map(rateName) })
    const rateOf = (side: Side) => entries.find((one) => one.name === rateName(side) && one.isOverride)?.value ?? null
    return [id, { leader: rateOf('leader'), follower: rateOf('follower') }] as const
  })
  return new Map(await Promise.all(described))
}

/** `next` returns null to delete a rate, and undefined to leave it. */
async function writeRates(
  client: KafkaClient,
  rates: ReadonlyMap<number, Record<Side, string | null>>,
  next: (side: Side, brokerId: number, rate: string | null) => string | null | undefined,
): Promise<void> {
  const writes = Array.from(rates, async ([id, current]) => {
    const changes = SIDES.flatMap((side) => {
      const rate = next(side, id, current[side])
      return rate === undefined ? [] : [[rateName(side), rate] as const]
    })
    if (changes.length === 0) return
    await alterConfigs(client, { type: 'broker', name: String(id) }, Object.fromEntries(changes))
  })
  await Promise.all(writes)
}
