// Visits every state within the bounds: first those that need no fault, then those that need one, and so on, each
// group breadth first. The trace of a violation therefore has the fewest faults, and among those the fewest steps.
//
// For liveness, a state has a successor for each node that may stay dead, and one for the case that none does: the
// result of the first progress step that changes it. Following those must end, in a state that commits a new write.
// Any other order of progress steps leads to a state that is checked in the same way.

import { ELECTION_STEPS } from './election-steps.ts'
import { StateNumbers } from './fingerprint.ts'
import { IS_PAIR, MIN_ISR, NODE_IDS } from './layout.ts'
import { forgetRepairedLoss, MAX_RECORDS, NODE_STEPS } from './node-steps.ts'
import { REPLICATION_STEPS, WRITES } from './replication-steps.ts'
import { violationOf } from './safety.ts'
import type { Fault, Step } from './step.ts'
import { World } from './world.ts'

export interface Bounds {
  /** How many different records the logs may hold at one time. */
  readonly records: number
  /** How many faults a run may have in all. */
  readonly faults: number
  readonly kinds: readonly Fault[]
  /** The texts of steps with which every run begins. Their faults do not count. */
  readonly prelude?: readonly string[]
  /** The partition has two replicas and min.insync.replicas=1. This needs `exploreInWorker`. */
  readonly isPair?: boolean
  /** The pair has min.insync.replicas=2. */
  readonly needsBoth?: boolean
}

export interface Result {
  /** How many states need no fault, one fault, and so on. */
  readonly stateCounts: readonly number[]
  readonly violation: { readonly text: string; readonly trace: string } | null
}

/** An earlier progress step has priority in the check of liveness, so those that can be retried for ever come last. */
const STEPS = [...NODE_STEPS, ...ELECTION_STEPS, ...REPLICATION_STEPS, ...WRITES]
const PROGRESS = STEPS.filter(({ kind }) => kind === 'progress')
const NOBODY = 0
const DEAD_IDS = [NOBODY, ...NODE_IDS]
/** A write on a quiet cluster takes about ten steps. */
const MAX_COMMIT_STEPS = 100

/** The columns of a state's row. The successors follow, by the id of the dead node. */
const PARENT = 0
const STEP = 1
const SUCCESSORS = 2
const ROW_SIZE = SUCCESSORS + DEAD_IDS.length
/** In place of a successor: nothing remains to be shown. */
const LIVE = -1

interface Visit {
  readonly world: World
  readonly number: number
}

class Violation extends Error {
  readonly steps: readonly Step[]

  constructor(text: string, steps: readonly Step[]) {
    super(text)
    this.steps = steps
  }
}

function after(world: World, step: Step): World {
  const next = world.copy()
  step.run(next)
  forgetRepairedLoss(next)
  return next
}

/** The model of faults allows the loss of one node or of one disk, but not of both. Nothing replaces an only copy. */
function mayStayDead(world: World, id: number): boolean {
  if (id === NOBODY) return true
  return !world.node(id).isRunning && (world.lossId === 0 || world.lossId === id) && id !== world.onlyCopyId
}

const standstill = (deadId: number) => (deadId === NOBODY ? 'with all nodes running' : `while ${deadId} stays dead`)

/** For a state in which nothing is left to do. A write that needs the dead node is not asked for. */
function commitsWrite(quiet: World, deadId: number): boolean {
  if (deadId !== NOBODY && MIN_ISR === NODE_IDS.length) return true
  const write = WRITES.find((step) => step.isPossible(quiet))
  if (write === undefined) return false
  let world = after(quiet, write)
  const { log } = world.nodes.find(({ leadership }) => leadership !== null)!
  const steps = PROGRESS.filter(({ startedId }) => startedId !== deadId)
  for (let count = 0; count < MAX_COMMIT_STEPS && world.acknowledged !== log; count++) {
    for (const step of steps) if (step.isPossible(world)) world = after(world, step)
  }
  return world.acknowledged === log
}

function preludeOf({ prelude = [] }: Bounds): Step[] {
  let world = World.initial()
  return prelude.map((text) => {
    const step = STEPS.find((one) => one.text === text && one.isPossible(world))
    if (step === undefined) throw new Error(`"${text}" is not possible in this state:\n${world}`)
    world = after(world, step)
    return step
  })
}

class Search {
  readonly stateCounts: number[] = []
  readonly #bounds: Bounds
  readonly #numbers = new StateNumbers()
  readonly #faults: readonly Step[]
  readonly #prelude: readonly Step[]
  #rows = new Int32Array(1024 * ROW_SIZE)

  constructor(bounds: Bounds) {
    if (bounds.records > MAX_RECORDS) throw new Error(`at most ${MAX_RECORDS} records are possible`)
    if ((bounds.isPair ?? false) !== IS_PAIR) throw new Error('two replicas can be explored only in a worker')
    this.#bounds = bounds
    this.#faults = STEPS.filter(({ kind }) => bounds.kinds.includes(kind as Fault))
    this.#prelude = preludeOf(bounds)
  }

  /** @throws {Violation} */
  run(): void {
    // The states of the previous number of faults, by the length of their traces.
    let previous: Visit[][] = []
    for (let faultCount = 0; faultCount <= this.#bounds.faults; faultCount++) {
      const first = this.#numbers.count
      const levels: Visit[][] = []
      let level: Visit[] = []
      if (faultCount === 0) this.#visit(this.#prelude.reduce(after, World.initial()), 0, null, level)
      for (let depth = 0; level.length > 0 || depth < previous.length; depth++) {
        if (faultCount < this.#bounds.faults) levels.push(level)
        const next: Visit[] = []
        for (const visit of level) this.#expand(visit, next)
        for (const visit of previous[depth]?.splice(0) ?? []) this.#take(this.#faults, visit, next)
        level = next
      }
      for (const deadId of DEAD_IDS) this.#checkProgressEnds(first, deadId)
      this.stateCounts.push(this.#numbers.count - first)
      previous = levels
    }
  }

  /** Returns the number of the state, and adds it to `level` if it is new. */
  #visit(world: World, parent: number, step: Step | null, level: Visit[]): number {
    const { count } = this.#numbers
    const number = this.#numbers.numberOf(world)
    if (number < count && world.violation === null) return number
    const violation = violationOf(world)
    if (violation !== null) throw new Violation(violation, [...this.#stepsTo(parent), step!])
    if ((number + 1) * ROW_SIZE > this.#rows.length) {
      const rows = new Int32Array(2 * this.#rows.length)
      rows.set(this.#rows)
      this.#rows = rows
    }
    this.#rows[number * ROW_SIZE + PARENT] = parent
    this.#rows[number * ROW_SIZE + STEP] = STEPS.indexOf(step!)
    level.push({ world, number })
    return number
  }

  #expand({ world, number }: Visit, next: Visit[]): void {
    const successors = DEAD_IDS.map(() => LIVE)
    for (const step of PROGRESS) {
      if (!step.isPossible(world)) continue
      const successor = this.#visit(after(world, step), number, step, next)
      if (successor === number) continue
      for (const id of DEAD_IDS) if (successors[id] === LIVE && step.startedId !== id) successors[id] = successor
    }
    for (const id of DEAD_IDS) {
      if (!mayStayDead(world, id)) successors[id] = LIVE
      else if (successors[id] === LIVE && !commitsWrite(world, id)) {
        throw new Violation(`no write is committed ${standstill(id)}`, this.#stepsTo(number))
      }
    }
    this.#rows.set(successors, number * ROW_SIZE + SUCCESSORS)
    if (world.recordCount < this.#bounds.records) this.#take(WRITES, { world, number }, next)
  }

  #take(steps: readonly Step[], { world, number }: Visit, next: Visit[]): void {
    for (const step of steps) if (step.isPossible(world)) this.#visit(after(world, step), number, step, next)
  }

  /** Finds a cycle among the successors of the states from `first` on. */
  #checkProgressEnds(first: number, deadId: number): void {
    const rows = this.#rows
    const { count } = this.#numbers
    const column = SUCCESSORS + deadId
    for (let start = first; start < count; start++) {
      const path: number[] = []
      for (let number = start; number !== LIVE; number = rows[number * ROW_SIZE + column]!) {
        if (path.includes(number)) {
          throw new Violation(`the cluster goes round in circles ${standstill(deadId)}`, this.#stepsTo(number))
        }
        path.push(number)
      }
      for (const number of path) rows[number * ROW_SIZE + column] = LIVE
    }
  }

  #stepsTo(number: number): Step[] {
    const steps: Step[] = []
    for (let at = number; at > 0; at = this.#rows[at * ROW_SIZE + PARENT]!) {
      steps.unshift(STEPS[this.#rows[at * ROW_SIZE + STEP]!]!)
    }
    return [...this.#prelude, ...steps]
  }
}

/** Each step, and the state after it. A log is shown as the leader epochs of its records. */
function traceOf(steps: readonly Step[]): string {
  let world = World.initial()
  const lines = steps.map((step, index) => {
    world = after(world, step)
    return `${index + 1}. ${step.text}\n${String(world).replace(/^/gm, '      ')}`
  })
  return lines.join('\n')
}

export function explore(bounds: Bounds): Result {
  const search = new Search(bounds)
  try {
    search.run()
    return { stateCounts: search.stateCounts, violation: null }
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    return { stateCounts: search.stateCounts, violation: { text: error.message, trace: traceOf(error.steps) } }
  }
}
