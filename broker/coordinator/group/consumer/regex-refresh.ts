// What the regular expressions of a group match is looked at away from the heartbeat that asks: when a new one comes,
// when topics of new names have come, and at group.consumer.regex.refresh.interval.ms; not more often than every ten
// seconds. Members learn of it with their next heartbeat. As in Kafka, an expression matches only the topics that the
// member whose heartbeat starts the refresh may describe.

import { isDeepStrictEqual } from 'node:util'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { NOTHING } from '../../runtime/state-machine.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { consumerGroup, countTopic } from './consumer-group.ts'
import { groupEpochRecord, regexRecord } from './consumer-records.ts'
import { isRegexEngineLoaded, loadRegexEngine, regexMatcher } from './regex.ts'
import type { ResolvedRegex } from './resolved-regex.ts'

const LEAST_INTERVAL_MS = 10_000

/** `regexes`: those of the group, with what the member that speaks asks for now. */
export function refreshRegexes(
  machine: GroupMachine,
  groupId: string,
  regexes: ReadonlyMap<string, number>,
  isNew: boolean,
  mayDescribe: (topic: string) => boolean,
): void {
  const group = consumerGroup(machine, groupId)
  if (group === undefined || group.isResolving || regexes.size === 0) return
  const { timestamp, version } = group.lastResolved
  const now = machine.now()
  // A timestamp in the future means that the clock was set back.
  const isAhead = timestamp > now
  if (!isAhead && now <= timestamp + LEAST_INTERVAL_MS) return
  const isDue =
    isNew ||
    isAhead ||
    regexes.size !== group.resolvedRegexes.size ||
    version < machine.topics.versionWithNewTopics() ||
    now > timestamp + machine.config.get('group.consumer.regex.refresh.interval.ms')
  if (!isDue) return
  group.isResolving = true
  const names = [...machine.topics.names()].filter(mayDescribe)
  const matching = new Matching([...regexes.keys()], names, machine.topics.version(), now)
  const budget = new TimeBudget(machine.host, 'bulk', 'matching subscriptions')
  const step = (): GroupOutcome => {
    if (matching.advance(budget)) return conclude(machine, groupId, matching)
    machine.timers.post(step, budget)
    return NOTHING
  }
  if (isRegexEngineLoaded()) {
    machine.timers.post(step, budget)
    return
  }
  const run = (): void => machine.timers.post(step, budget)
  loadRegexEngine().then(run, (error: unknown) => {
    group.isResolving = false
    machine.host.logger.error('group: the regular expression engine cannot be loaded', { error: String(error) })
  })
}

/** Every expression against every name, a turn at a time. One that is built to be slow takes 0.1 s for a name. */
class Matching {
  readonly results = new Map<string, ResolvedRegex>()
  readonly #regexes: string[]
  readonly #names: readonly string[]
  readonly #version: number
  readonly #timestamp: number
  #current: { readonly matches: (name: string) => boolean; readonly topics: Set<string>; next: number } | null = null

  constructor(regexes: string[], names: readonly string[], version: number, timestamp: number) {
    this.#regexes = regexes
    this.#names = names
    this.#version = version
    this.#timestamp = timestamp
  }

  /** True: it is done. */
  advance(budget: TimeBudget): boolean {
    for (;;) {
      const regex = this.#regexes.at(-1)
      if (regex === undefined) return true
      this.#current ??= { matches: regexMatcher(regex), topics: new Set(), next: 0 }
      const { matches, topics } = this.#current
      while (this.#current.next < this.#names.length) {
        const name = this.#names[this.#current.next++]!
        if (matches(name)) topics.add(name)
        if (budget.isOver) return false
      }
      this.results.set(regex, { topics, version: this.#version, timestamp: this.#timestamp })
      this.#regexes.pop()
      this.#current = null
    }
  }
}

function conclude(machine: GroupMachine, groupId: string, { results }: Matching): GroupOutcome {
  const group = consumerGroup(machine, groupId)
  if (group === undefined) return NOTHING
  group.isResolving = false
  const subscriptions = new Map(group.subscriptions)
  const records: GroupRecord[] = []
  let bump = false
  for (const [regex, resolved] of results) {
    if (!group.regexCounts.has(regex)) continue
    const old = group.resolvedRegexes.get(regex)?.topics ?? new Set<string>()
    // Who has come to it from another one has left that one's partitions to the others, also when this one has none.
    if (!group.resolvedRegexes.has(regex) && group.members.size > 1) bump = true
    if (!isDeepStrictEqual(old, resolved.topics)) {
      bump = true
      for (const topic of old) countTopic(subscriptions, topic, 0, -1)
      for (const topic of resolved.topics) countTopic(subscriptions, topic, 0, 1)
    }
    records.push(regexRecord(groupId, regex, resolved))
  }
  const hash = metadataHash(machine.topics, subscriptions.keys())
  if (bump || hash !== group.metadataHash) records.push(groupEpochRecord(groupId, group.groupEpoch + 1, hash))
  // It is tried again with a later heartbeat.
  return { records, refused: () => {} }
}
