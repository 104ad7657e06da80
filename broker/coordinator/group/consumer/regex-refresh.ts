// Resolves a group's regular expressions in the background. A heartbeat starts that if an expression is new, if topics
// have been created, or after group.consumer.regex.refresh.interval.ms, but at most every ten seconds. Members get the
// result with their next heartbeat. As in Kafka, an expression matches only the topics that the member whose heartbeat
// starts the refresh may describe.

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

/** `regexes` counts the members of each expression, including the change that this heartbeat makes. */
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

/** Matches every expression against every topic name in time slices, because one hostile match can take 0.1 s. */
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

  /** Returns true when all expressions are resolved. */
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
    // A member that switched to this expression has released partitions for the others, even if it matches nothing.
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
  // If the log refuses the records, a later heartbeat starts the resolution again.
  return { records, refused: () => {} }
}
