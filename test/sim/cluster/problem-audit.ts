// The checker of the list of problems: it names each symptom within a minute, and is empty once all has healed.

import { strict as assert } from 'node:assert'
import { MAX_PAUSE_MS } from '../../../broker/network/clients/refusal-streaks.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { type Listed, problemsAt, textOf } from '../../harness/problems.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { correctClock } from './clock-faults.ts'
import type { BurstPace } from './pace.ts'
import { checkCause, SINGLE_FAULTS } from './single-faults.ts'
import { Symptoms } from './symptoms.ts'

const NAMED_WITHIN_MS = 60_000
/** An error that has recurred in a log is listed for 75 s. */
const EMPTY_WITHIN_MS = 90_000
const FIRST_ROUND_MS = 500
const MAX_ROUND_MS = 5000

/** For how long faults stay in force after they have been named, and the healed cluster is watched. */
export const WATCHES = { briefFaults: [19, 0], lastingFaults: [1, 70_000] } as const

/** These tell of records that were lost, removed or have failed, and stay until an operator has dealt with them. */
const AFTERMATH: readonly string[] = [
  'unclean_election',
  'records_set_aside',
  'stray_logs',
  'set_aside_unreadable',
  'erasure_blocked',
  'restore_unconfirmed',
  'messages_expired',
  'dead_letters_growing',
  'dead_letters_waiting',
  'mirror_records_lost',
  'mirror_tombstones_missed',
  'mirror_late_records',
]

/** The workload `offsets` commits arbitrary numbers to an empty topic. */
const mayStay = ({ name, topic }: Listed): boolean =>
  AFTERMATH.includes(name) || (name === 'group_beyond_end' && topic === 'consumed')

/** A node remembers its crashes, but never more than it has had. */
const isTrueCrash = (cluster: FaultyCluster, { name, subjectId, count }: Listed): boolean =>
  ['broker_crashed', 'broker_crash_loop'].includes(name) && count <= cluster.maxCrashCountOf(Number(subjectId))

/** A fault of a disk leaves these behind until the broker restarts. */
const UNTIL_RESTART: readonly string[] = ['journal_off', 'move_failed']

const brokerOf = ({ subjectType, subjectId, part }: Listed): number =>
  Number(subjectType === 'node' ? subjectId : part.split(' ')[1])

export class ProblemAudit {
  /** The symptoms that had to be named, and were, by their kind. */
  readonly counts: Record<string, number> = {}
  readonly #cluster: FaultyCluster
  readonly #pace: BurstPace
  readonly #random: SeededRandom
  readonly #watchMs: number
  #hasChecked = false

  constructor({ cluster, pace }: { cluster: FaultyCluster; pace: BurstPace }, random: SeededRandom, watchMs: number) {
    this.#cluster = cluster
    this.#pace = pace
    this.#random = random
    this.#watchMs = watchMs
  }

  /** Needs the liveness checker's topic. It acts once in a run, because waiting is what costs CPU time. */
  async checkFaults(): Promise<void> {
    if (this.#hasChecked || this.#random.chance(0.5)) return
    this.#hasChecked = true
    this.#cluster.note('the list of problems is checked')
    await this.#pace.easing(MAX_ROUND_MS, () => this.#untilNamed())
  }

  /** All faults have ended, and each group has finished or has a consumer. */
  async checkHealed(): Promise<void> {
    const cluster = this.#cluster
    correctClock(cluster)
    const needsRestart = (one: Listed) => UNTIL_RESTART.includes(one.name) && cluster.faultyDiskIds.has(brokerOf(one))
    // A condition is listed only once it has lasted, so an early look cannot find every false alarm.
    const left = await this.#untilOnly(this.#watchMs, needsRestart)
    for (const id of new Set(left.map(brokerOf))) {
      cluster.takeDown(id, 'stop')
      await cluster.startAll()
      this.counts['remedies'] = (this.counts['remedies'] ?? 0) + 1
    }
    if (left.length > 0) await this.#untilOnly(0, () => false)
    if (this.#watchMs > 0) await this.#checkCause()
  }

  readonly #isOld = (problem: Listed): boolean => mayStay(problem) || isTrueCrash(this.#cluster, problem)

  async #checkCause(): Promise<void> {
    const name = this.#random.pick(Object.keys(SINGLE_FAULTS))
    await this.#pace.easing(0, () => checkCause(this.#cluster, name, this.#random, this.#isOld))
    this.counts[`${name}Named`] = 1
  }

  /** Waits until all listed problems are expected, and resolves to them. */
  async #untilOnly(firstWaitMs: number, isExpected: (problem: Listed) => boolean): Promise<Listed[]> {
    const cluster = this.#cluster
    const { simulation } = cluster
    const startMs = simulation.nowMs
    for (await simulation.run(firstWaitMs); ; await simulation.run(FIRST_ROUND_MS)) {
      const all = await cluster.runUntilSettled(problemsAt(cluster, this.#random.pick(cluster.nodeIds)))
      const problems = all?.filter((one) => !this.#isOld(one)) ?? null
      if (problems?.every(isExpected)) return problems
      // A refusal that has come now and then is listed for as long as it has paused before.
      const areRefusals = problems?.every((one) => isExpected(one) || /_refused$|^producers_fenced$/.test(one.name))
      const endMs = startMs + (areRefusals ? MAX_PAUSE_MS + MAX_ROUND_MS : EMPTY_WITHIN_MS)
      assert.ok(simulation.nowMs < endMs, `a healed cluster has problems: ${textOf(problems)}`)
    }
  }

  /** Runs the simulation with the present faults in force, until each symptom is named or has passed. */
  async #untilNamed(): Promise<void> {
    const cluster = this.#cluster
    const { simulation } = cluster
    const symptoms = new Symptoms(cluster)
    const startMs = simulation.nowMs
    let sinceMs = new Map<string, number>()
    for (let roundMs = FIRST_ROUND_MS; ; roundMs = Math.min(2 * roundMs, MAX_ROUND_MS)) {
      symptoms.probe()
      await simulation.run(roundMs)
      const upIds = cluster.nodeIds.filter((id) => symptoms.isUp(id))
      if (upIds.length === 0) return
      const [id, askedMs] = [this.#random.pick(upIds), simulation.nowMs]
      const problems = await cluster.runUntilSettled(problemsAt(cluster, id))
      const found = [...symptoms.found()]
      sinceMs = new Map(found.map(({ text }) => [text, sinceMs.get(text) ?? askedMs]))
      const unnamed = found.filter(({ fits }) => !problems?.some(fits))
      const overdue = unnamed.find(({ text }) => askedMs - sinceMs.get(text)! >= NAMED_WITHIN_MS)
      // A response is lost if its connection is reset, also by a node that sends its clients away.
      assert.ok(
        overdue === undefined || problems === null,
        `${overdue?.text}, but node ${id} lists: ${textOf(problems)}`,
      )
      const isOver = askedMs - startMs >= (unnamed.length === 0 ? this.#watchMs : 2 * NAMED_WITHIN_MS)
      if (!isOver) continue
      assert.ok(overdue === undefined, `${overdue?.text}, and node ${id} gives no list`)
      for (const { kind, text } of found.filter((one) => !unnamed.includes(one))) {
        const name = `${kind}${askedMs - sinceMs.get(text)! >= NAMED_WITHIN_MS ? 'StillNamed' : 'Named'}`
        this.counts[name] = (this.counts[name] ?? 0) + 1
      }
      return
    }
  }
}
