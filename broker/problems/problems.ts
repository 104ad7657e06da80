// The list of problems. Each broker runs the checks of table.ts by itself, and any broker collects the lists of all:
//
//   checks ──▶ ofNode ──┬──▶ milena_problems
//                       └──▶ ofCluster, on any broker ──▶ milena problems, the doctor, REST and the console
//
// The collector checks the nodes' observations against each other (contacts.ts), compares their defaults (defaults.ts),
// and finds the causes (causes.ts).
// Neither the controller nor the catalog takes part, so the list works when they do not. Only events are stored.

import type { Host } from '../../host/host.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { sharedRuns } from '../../host/scheduling/shared-runs.ts'
import { sleep, within } from '../../host/scheduling/sleep.ts'
import { Task } from '../../host/scheduling/task.ts'
import { withCauses } from './causes.ts'
import { type Check, type Condition, nodeSubject, type Problem, type ProblemLists, problemOf } from './condition.ts'
import { contactsOf, crossChecked, OUT_OF_REACH } from './contacts.ts'
import { defaultsOf, differencesIn, UNEQUAL } from './defaults.ts'
import { type Node, type Report, Reports } from './reports.ts'
import type { ProblemSources } from './sources.ts'
import { Tally } from './tally.ts'
import { Tracker } from './tracker.ts'
import { tooMany, UNASKED, UNCHECKED } from './unchecked.ts'

export const INTERVAL_MS = 10_000
/** Callers cannot make the checks run more often than this. */
const MIN_INTERVAL_MS = 1000
const CHECK_TIMEOUT_MS = 3000
/** A broker first finishes the round of checks that is under way. */
const PEER_TIMEOUT_MS = 2 * CHECK_TIMEOUT_MS + 1000

/** Concurrent callers share a list that was begun after their calls, unless they accept the previous one. */
function shared(clock: Host['clock'], make: () => Promise<Problem[]>): (maxAgeMs?: number) => Promise<Problem[]> {
  let last: Problem[] = []
  let madeAtMs = Number.NEGATIVE_INFINITY
  const renew = sharedRuns(async () => {
    last = await make()
    madeAtMs = clock.monotonic()
  })
  return async (maxAgeMs = 0) => {
    if (clock.monotonic() - madeAtMs >= maxAgeMs) await renew()
    return last
  }
}

function joined(known: Problem, next: Problem): Problem {
  const count = known.condition.isSeenByAll ? Math.max(known.count, next.count) : known.count + next.count
  const observers = [...new Set([...known.observers, ...next.observers])].sort((a, b) => a - b)
  const sinceMs = Math.min(known.sinceMs, next.sinceMs)
  return { ...known, count, detail: known.detail || next.detail, sinceMs, observers }
}

export class Problems implements ProblemLists {
  readonly ofService: ProblemLists['ofService'] = {}
  readonly ofNode: ProblemLists['ofNode']
  readonly ofCluster: ProblemLists['ofCluster']
  readonly #node: Node
  readonly #budget: TimeBudget
  readonly #task: Task
  readonly #reports: Reports
  #sources: ProblemSources | null = null
  /** null while the broker starts or stops. */
  #trackers: readonly Tracker[] | null = null
  /** The conditions by name, in the order of the list. */
  #table: ReadonlyMap<string, Condition> = new Map()
  #checkedAtMs = Number.NEGATIVE_INFINITY
  /** A node forgets its controller when that fails, which is when the list needs to know it. */
  #controllerId = -1
  /** Those of the last list, which know since when this node has seen them. */
  #differences: readonly Problem[] = []

  constructor(node: Node) {
    const { host } = node
    this.#node = node
    this.#budget = new TimeBudget(host, 'background', 'checking for problems')
    this.ofNode = shared(host.clock, () => this.#check())
    this.ofCluster = shared(host.clock, () => this.#collect())
    this.#reports = new Reports(node, {
      problems: () => this.ofNode(),
      contacts: () => (this.#sources === null ? [] : contactsOf(this.#sources)),
      defaults: () => (this.#sources === null ? [] : defaultsOf(this.#sources.config)),
      timeoutMs: PEER_TIMEOUT_MS,
      keptMs: INTERVAL_MS + PEER_TIMEOUT_MS,
    })
    this.#task = new Task(host, async () => {
      const problems = await this.ofNode(INTERVAL_MS / 2)
      this.#reports.sendIfCutOff(problems.filter((one) => this.#isFirstHand(one)))
      return INTERVAL_MS
    })
  }

  /** No check runs during the start. */
  start(checks: readonly Check[], sources: ProblemSources): void {
    this.#trackers = checks.map((check) => new Tracker(check, sources, this.#budget))
    const rows = [OUT_OF_REACH, UNASKED, UNCHECKED, ...checks.map(({ conditions }) => conditions), UNEQUAL]
    this.#table = new Map(rows.flatMap((some) => Object.entries<Condition>(some)))
    this.#sources = sources
    this.#controllerId = sources.control.channel.controllerId
    this.#task.schedule(INTERVAL_MS)
  }

  stop(): void {
    this.#trackers = null
    this.#task.stop()
  }

  async #check(): Promise<Problem[]> {
    const { clock, timers } = this.#node.host
    const restMs = this.#checkedAtMs + MIN_INTERVAL_MS - clock.monotonic()
    if (restMs > 0) await sleep(timers, restMs)
    this.#checkedAtMs = clock.monotonic()
    const trackers = this.#trackers
    if (trackers === null) {
      const finding = { name: 'check_failed', subject: nodeSubject(this.#node.nodeId), part: 'it starts or stops' }
      return [problemOf(UNCHECKED.check_failed, finding, clock.now())]
    }
    const { controllerId } = this.#sources!.control.channel
    if (controllerId >= 0) this.#controllerId = controllerId
    await within(timers, CHECK_TIMEOUT_MS, Promise.all(trackers.map((one) => one.run())), [])
    for (const tracker of trackers) tracker.onDeadline()
    return this.#sorted(trackers.flatMap(({ problems }) => problems))
  }

  /** The other problems come from the metadata, which is out of date on a node that is cut off. */
  #isFirstHand({ name, subject }: Problem): boolean {
    const isOwn = subject.type === 'node' && subject.id === String(this.#node.nodeId)
    return isOwn || this.#table.get(name)?.service !== undefined
  }

  async #collect(): Promise<Problem[]> {
    const { host, metadata } = this.#node
    const reports = await this.#reports.gather()
    const tally = new Tally(joined)
    for (const { brokerId, problems } of reports) {
      await this.#budget.forEach(problems, (problem) => tally.add({ ...problem, observers: [brokerId] }))
    }
    for (const problem of this.#compareDefaults(reports)) tally.add(problem)
    for (const problem of tooMany(tally.overflowed, [...tally.values()])) tally.add(problem)
    const table = this.#table
    const contacts = new Map(reports.map(({ brokerId, contacts }) => [brokerId, contacts]))
    const checked = this.#sorted(crossChecked(tally.values(), table, contacts, host.clock.now()))
    const topology = { image: metadata.image, controllerId: this.#controllerId }
    const explained = await withCauses(checked, table, topology, this.#budget)
    return this.#sorted(explained.map((one) => (table.get(one.name)?.isObservation ? one : { ...one, observers: [] })))
  }

  #compareDefaults(reports: readonly Report[]): readonly Problem[] {
    this.#differences = Array.from(differencesIn(reports), (finding) => {
      const known = this.#differences.find(({ part }) => part === finding.part)
      return problemOf(UNEQUAL.defaults_differ, finding, known?.sinceMs ?? this.#node.host.clock.now())
    })
    return this.#differences
  }

  /** By severity, with the causes first, by the order of the table, and then the largest count first. */
  #sorted(problems: Iterable<Problem>): Problem[] {
    const order = [...this.#table.keys()]
    const isMild = (same: Problem[]) => Number(same.every(({ severity }) => severity !== 'critical'))
    const isSymptom = (same: Problem[]) => Number(same.every(({ cause }) => cause !== ''))
    const placeOf = (same: Problem[]) => order.indexOf(same[0]!.name)
    return [...Map.groupBy(problems, ({ name }) => name).values()]
      .sort((a, b) => isMild(a) - isMild(b) || isSymptom(a) - isSymptom(b) || placeOf(a) - placeOf(b))
      .flatMap((same) => same.sort((a, b) => b.count - a.count))
  }
}
