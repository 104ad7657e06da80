// Injects a fault at every disk call of an operation, and again at every call of the recovery that follows.
//
//   prepare ── operate ──╳── recover ──╳── recover ── check
//                    first fault   second fault, or none
//
// Each case runs from the beginning with the same seed, so it makes the same calls up to its fault. A power failure
// or a kill ends the process in the call, before the call has any effect. After an error the operation runs to its
// end, and then the process ends too. A case has a name such as `swap:powerFailure.2@12,kill.0@3`, which lists each
// fault with its draw and the index of its call. SEED=n CASE=name replays that case, and prints its calls and its log.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { DiskError, type DiskErrorReason } from '../../host/disk.ts'
import type { DiskOperation } from '../../host/simulated/disk-options.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import type { Simulation } from '../../host/simulated/simulation.ts'
import { CleaningAborted } from '../../storage/cleaner/pace.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { seed as defaultSeed } from '../host/implementations.ts'

export type FaultKind = 'powerFailure' | 'kill' | 'ioError' | 'fullDisk'

/** One run of a scenario. Its functions run the simulation themselves, and keep a model of what was acknowledged. */
export interface Trial {
  readonly simulation: Simulation
  /** The machine whose disk calls are counted. */
  readonly node: SimulatedNode
  /** After an injected error, `operate` and `recover` may throw an error that it explains, such as a DiskError. */
  operate(): Promise<unknown>
  /** Starts a new process on the machine, and waits until it has recovered. */
  recover(): Promise<unknown>
  /** Throws if the outcome is wrong. It runs after an undisturbed recovery, and gets the faults of the case. */
  check(faults: readonly FaultKind[]): unknown
}

export interface Scenario {
  readonly name: string
  /** Builds the state before the operation. It must depend on nothing but the seed. */
  prepare(seed: number): Promise<Trial>
  /** Limits the faults to some of the calls, such as those outside the metadata log. */
  isTarget?(operation: DiskOperation, path: string): boolean
}

export interface Extent {
  readonly seed?: number
  /** The number of power failures at each call of the operation. Each draws anew what survives. */
  readonly draws?: number
  readonly kinds?: readonly FaultKind[]
  /** The limits of cases with one fault and with two. If there are more, the seed selects a sample. */
  readonly maxSingleCases?: number
  readonly maxDoubleCases?: number
}

interface Call {
  readonly operation: DiskOperation
  readonly path: string
}

interface Fault {
  readonly kind: FaultKind
  /** After an error, the process is killed if this is even, and loses power if it is odd. */
  readonly draw: number
  /** The index of the call. The number of calls stands for the moment after the last one. */
  readonly index: number
}

const ALL_KINDS: readonly FaultKind[] = ['powerFailure', 'kill', 'ioError', 'fullDisk']
const NEEDS_SPACE: ReadonlySet<DiskOperation> = new Set(['write', 'rename', 'makeDirectory'])
/** A full disk gets space again after this virtual time, because some operations wait for it. */
const FULL_DISK_MS = 200

/** Throws at the first case that fails. Returns the numbers of the operation's calls and of the cases that ran. */
export async function atEveryCall(scenario: Scenario, extent: Extent = {}) {
  const { seed = defaultSeed, draws = 4, kinds = ALL_KINDS, maxSingleCases, maxDoubleCases } = extent
  const replayed = process.env['CASE']
  if (replayed !== undefined) return replay(scenario, seed, replayed)
  const random = new SeededRandom(seed)
  const [calls] = await runCase(scenario, seed, [{ kind: 'kill', draw: 0, index: Number.POSITIVE_INFINITY }])
  if (calls.length === 0) throw new Error(`${scenario.name}: the operation makes no disk call`)
  const singles = sample(faultsAt(calls, kinds, draws), maxSingleCases, random)
  const doubles: Fault[][] = []
  const seen = new Set<string>()
  for (const first of singles) {
    const [, recoveryCalls] = await runCase(scenario, seed, [first])
    // Many faults lead to the same recovery. Only a kill leaves changes that a power failure can still undo.
    const key = JSON.stringify([endOf(first) === 'kill' ? first : null, recoveryCalls])
    if (seen.has(key)) continue
    seen.add(key)
    for (const second of faultsAt(recoveryCalls, kinds, 1)) doubles.push([first, second])
  }
  const chosen = sample(doubles, maxDoubleCases, random)
  for (const faults of chosen) await runCase(scenario, seed, faults)
  return { calls: calls.length, cases: singles.length + chosen.length }
}

function faultsAt(calls: readonly Call[], kinds: readonly FaultKind[], draws: number): Fault[] {
  const faults: Fault[] = []
  for (let index = 0; index <= calls.length; index++) {
    const operation = calls[index]?.operation
    // A read changes nothing, so the end of the process after it is the same as before it.
    const followsRead = calls[index - 1]?.operation === 'read'
    const counts = {
      powerFailure: followsRead ? 0 : draws,
      kill: followsRead ? 0 : 1,
      ioError: operation === undefined ? 0 : Math.min(draws, 2),
      fullDisk: operation !== undefined && NEEDS_SPACE.has(operation) ? Math.min(draws, 2) : 0,
    }
    for (const kind of kinds) {
      // With a single draw, the end after an error alternates from call to call.
      const firstDraw = draws === 1 ? index % 2 : 0
      for (let draw = 0; draw < counts[kind]; draw++) faults.push({ kind, draw: firstDraw + draw, index })
    }
  }
  return faults
}

export function sample<Item>(items: readonly Item[], maxCount = items.length, random: SeededRandom): Item[] {
  let wanted = maxCount
  return items.filter((_, index) => random.below(items.length - index) < wanted && wanted-- > 0)
}

function endOf({ kind, draw }: Fault): 'crash' | 'kill' {
  if (kind === 'powerFailure') return 'crash'
  return kind === 'kill' || draw % 2 === 0 ? 'kill' : 'crash'
}

async function replay(scenario: Scenario, seed: number, caseName: string) {
  if (!caseName.startsWith(`${scenario.name}:`)) return { calls: 0, cases: 0 }
  const faults = [...caseName.slice(scenario.name.length).matchAll(/(\w+)\.(\d+)@(\w+)/g)].map(
    ([, kind, draw, index]) => ({ kind: kind as FaultKind, draw: Number(draw), index: Number(index) }),
  )
  const [calls] = await runCase(scenario, seed, faults, (line) => process.stderr.write(`${line}\n`))
  return { calls: calls.length, cases: 1 }
}

/** Returns the calls of the operation and of each recovery. */
async function runCase(scenario: Scenario, seed: number, faults: readonly Fault[], print?: (line: string) => void) {
  const trial = await scenario.prepare(seed)
  const steps: Step[] = []
  try {
    for (const fault of [...faults, null]) {
      const act = steps.length === 0 ? () => trial.operate() : () => trial.recover()
      print?.(steps.length === 0 ? '--- the operation' : '--- a recovery')
      const step = new Step(scenario, trial, fault, print)
      steps.push(step)
      await step.run(act)
    }
    await trial.check(faults.map(({ kind }) => kind))
    return steps.map(({ calls }) => calls)
  } catch (cause) {
    const name = `${scenario.name}:${faults.map(({ kind, draw, index }) => `${kind}.${draw}@${index}`)}`
    const places = steps.flatMap(({ fault, calls }) => {
      const call = fault === null ? undefined : calls[fault.index]
      return fault === null ? [] : `${fault.kind} ${call ? `at ${call.operation} ${call.path}` : 'after the last call'}`
    })
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new Error(`SEED=${seed} CASE='${name}' (${places.join(', then ')}): ${reason}`, { cause })
  } finally {
    if (print !== undefined) trial.node.logger.lines().forEach(print)
  }
}

/** The operation or one recovery, with at most one fault. */
class Step {
  readonly calls: Call[] = []
  readonly fault: Fault | null
  readonly #scenario: Scenario
  readonly #trial: Trial
  readonly #print: ((line: string) => void) | undefined
  #fullUntilMs = Number.NEGATIVE_INFINITY
  #hasLostWrites = false
  /** This is set once the process has ended in a call. It stops the interruption of the scenario. */
  #resume: (() => Promise<void>) | null = null

  constructor(scenario: Scenario, trial: Trial, fault: Fault | null, print?: (line: string) => void) {
    this.#scenario = scenario
    this.#trial = trial
    this.fault = fault
    this.#print = print
  }

  async run(act: () => Promise<unknown>): Promise<void> {
    const { disk } = this.#trial.node
    const { fault } = this
    const ownFault = disk.fault
    disk.fault = (operation, path) => this.#onCall(operation, path) ?? ownFault?.(operation, path) ?? null
    try {
      await act()
    } catch (error) {
      const isInjected = fault !== null && fault.index < this.calls.length
      if (this.#resume === null && !(isInjected && isDiskFailure(error))) throw error
    } finally {
      disk.fault = ownFault
      await this.#resume?.()
    }
    if (fault !== null && this.#resume === null) this.#endProcess(fault)
  }

  #onCall(operation: DiskOperation, path: string): DiskErrorReason | null {
    const { simulation } = this.#trial
    const { fault, calls } = this
    if (this.#resume !== null || this.#scenario.isTarget?.(operation, path) === false) return null
    const isHit = calls.length === fault?.index
    this.#print?.(`${calls.length} ${operation} ${path}${isHit ? `  <-- ${fault.kind}` : ''}`)
    calls.push({ operation, path })
    if (isHit && fault.kind === 'ioError') {
      const isDirectory = this.#trial.node.disk.names(path).length > 0
      this.#hasLostWrites = operation === 'sync' && !isDirectory
      return 'failed'
    }
    if (isHit && fault.kind === 'fullDisk') this.#fullUntilMs = simulation.nowMs + FULL_DISK_MS
    else if (isHit) {
      this.#resume = interrupt(this.#trial)
      this.#endProcess(fault)
      throw new Error('the process has ended')
    }
    return simulation.nowMs < this.#fullUntilMs && NEEDS_SPACE.has(operation) ? 'full' : null
  }

  #endProcess(fault: Fault): void {
    const { node } = this.#trial
    // The cases share their seed, so each skips to a place of its own in the disk's random numbers.
    const skipCount = 101 * fault.draw + 7 * Math.min(fault.index, this.calls.length)
    for (let count = 0; count < skipCount; count++) node.disk.random.next32()
    // The page cache still shows what a failed fsync has lost, so only a reboot is a sound way to go on.
    node[this.#hasLostWrites ? 'crash' : endOf(fault)]()
  }
}

function isDiskFailure(error: unknown): boolean {
  if (error instanceof DiskError || error instanceof StorageFault || error instanceof CleaningAborted) return true
  return error instanceof Error && /input\/output error|no space left/.test(error.message)
}

/**
 * Makes the simulation throw, so that the scenario stops waiting for a process that has ended. The code of that
 * process still unwinds in this turn of the real event loop, and whatever it throws or logs meanwhile is ignored.
 */
function interrupt({ simulation, node }: Trial): () => Promise<void> {
  const stop = (): never => {
    event = simulation.schedule(0, stop)
    throw new Error('the process has ended')
  }
  let event = simulation.schedule(0, stop)
  const { logger } = node
  const { onEvent, events } = logger
  const eventCount = events.length
  const { emit } = process
  logger.onEvent = null
  process.emit = function (this: unknown, name: string, ...values: unknown[]) {
    return /^(uncaughtException|unhandledRejection)/.test(name) || Reflect.apply(emit, this, [name, ...values])
  } as typeof emit
  const unwound = nextTurn().then(() => {
    process.emit = emit
    logger.onEvent = onEvent
    events.length = eventCount
  })
  return () => {
    event.run = null
    return unwound
  }
}
