// Holds back each message between nodes in turn, changes a leader, and then delivers it.
//
//   prepare ── operate ──╳ change ── work ──▼── work ── check
//                      held             delivered
//
// Each case runs from the beginning with the same seed, so it sends the same messages up to the held one. A case has a
// name such as `records:movedBack:amid:4>2 Fetch request#2`: its scenario, its change, the moment of the delivery, and
// the message with its occurrence. SEED=n CASE=name replays that case, and prints its messages and the nodes' logs.

import { strict as assert } from 'node:assert'
import { javaHashCode } from '../../../broker/coordinator/runtime/coordinator-runtime.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { seed as defaultSeed } from '../../host/implementations.ts'
import { sample } from '../every-call.ts'
import { withCluster } from '../faulty-cluster.ts'
import { CHANGES, type ChangeName, LEADER_CHANGES } from './changes.ts'
import { ReplicationChecks } from './replication-checks.ts'
import { CONTROLLER, OLD_LEADER, REPLICAS, ScriptedCluster, SUCCESSOR } from './scripted-cluster.ts'
import { labelOf, type Message } from './traffic.ts'

/** One run of a scenario. Its clients keep a model of what they were told, and throw when a response contradicts it. */
export interface Trial {
  /** Its messages are held, and those of the change. It goes on during the change. */
  operate(): Promise<unknown>
  /** Further work for the current leader. It calls `deliver` where a stale message could do the most harm. */
  work(deliver: () => Promise<void>): Promise<void>
  /** A client that knows only the old leader. It runs just before the delivery, and again after it. */
  probe?(): Promise<unknown>
  /** Runs when all clients have finished and the replicas agree. */
  check(): Promise<void>
}

export interface Scenario {
  readonly name: string
  readonly properties?: Readonly<Record<string, string>>
  readonly changes?: readonly ChangeName[]
  /** The messages to hold. By default, `isAboveReplication` decides. */
  isTarget?(message: Message): boolean
  /** Sets the cluster's `subject`, and builds the state before the operation from nothing but the seed. */
  prepare(cluster: ScriptedCluster): Promise<Trial>
}

/** If a scenario has more changes or cases than these, the seed selects a sample. */
export interface Extent {
  readonly maxChanges?: number
  readonly maxCases?: number
}

/** `early`: as soon as the receiver knows of the change. `amid`: during the leader's further work. */
const MOMENTS = ['early', 'amid'] as const

interface Case {
  readonly change: ChangeName
  readonly moment: (typeof MOMENTS)[number]
  /** A label with its occurrence, or NO_MESSAGE. */
  readonly message: string
}

const NO_MESSAGE = 'none'
/** Enough for a few round trips and fsyncs. */
const STEP_MS = 30
/** Longer than any timeout of a request between nodes. A script that still waits for the message then gets it. */
const MAX_HOLD_MS = 40_000
const CASE_LIMIT_MS = 300_000

/** Of replication, only the records for the successor and new metadata. The scenarios of records cover the rest. */
export function isAboveReplication({ kind, from, to, isRequest, isIdle }: Message): boolean {
  if (isIdle || kind === 'ReportDurable') return false
  return kind === 'Fetch' ? from === OLD_LEADER && to === SUCCESSOR : kind !== 'MetadataFetch' || !isRequest
}

/** Throws at the first case that fails. Returns the number of cases that ran. */
export async function atEveryMessage(scenario: Scenario, { maxChanges, maxCases }: Extent = {}): Promise<number> {
  const replayed = process.env['CASE']
  if (replayed !== undefined) {
    if (!replayed.startsWith(`${scenario.name}:`)) return 0
    await runCase(scenario, replayed, defaultSeed, (line) => process.stderr.write(`${line}\n`))
    return 1
  }
  const random = new SeededRandom(defaultSeed + javaHashCode(scenario.name))
  const names: string[] = []
  for (const change of sample(scenario.changes ?? LEADER_CHANGES, maxChanges, random)) {
    names.push(...(await casesOf(scenario, change)))
  }
  const chosen = sample(names, maxCases, random)
  for (const name of chosen) await runCase(scenario, name)
  return chosen.length
}

/** Runs the change without holding a message, and returns the names of its cases. */
export async function casesOf(scenario: Scenario, change: ChangeName): Promise<string[]> {
  const messages = await runCase(scenario, `${scenario.name}:${change}:amid:${NO_MESSAGE}`)
  return MOMENTS.flatMap((moment) => messages.map((message) => `${scenario.name}:${change}:${moment}:${message}`))
}

/** Returns the messages that can be held. */
export async function runCase(scenario: Scenario, name: string, seed = defaultSeed, print?: (line: string) => void) {
  const [, change, moment, message] = name.split(':')
  const one = { change, moment, message } as Case
  const cluster = new ScriptedCluster(scenario.properties ?? {}, seed)
  try {
    return await withCluster(cluster, undefined, async () => {
      await cluster.startAll([CONTROLLER, ...REPLICAS])
      const trial = await scenario.prepare(cluster)
      const checks = new ReplicationChecks(cluster)
      if (print !== undefined) cluster.traffic.observers.push((message) => cluster.note(labelOf(message)))
      await cluster.simulation.run(STEP_MS)
      const script = new Script(cluster, scenario, trial, one)
      let isDone = false
      const finish = async () => {
        await checks.converge()
        await trial.check()
        isDone = true
      }
      cluster.watch(script.run().then(finish))
      await cluster.runUntil(() => isDone, CASE_LIMIT_MS)
      return script.messages
    })
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new Error(`SEED=${seed} CASE='${name}': ${reason}`, { cause })
  } finally {
    if (print !== undefined) cluster.log().forEach(print)
  }
}

/** The course of one case, from the operation until all clients have finished. */
class Script {
  /** The messages of the operation and of the change, until the first further work. */
  readonly messages: string[] = []
  readonly #cluster: ScriptedCluster
  readonly #scenario: Scenario
  readonly #trial: Trial
  readonly #case: Case
  readonly #counts = new Map<string, number>()
  readonly #clients: Promise<unknown>[] = []
  readonly #whenHeld = Promise.withResolvers<void>()
  readonly #release: () => void
  #held: Message | null = null
  #isListing = true

  constructor(cluster: ScriptedCluster, scenario: Scenario, trial: Trial, one: Case) {
    this.#cluster = cluster
    this.#scenario = scenario
    this.#trial = trial
    this.#case = one
    cluster.traffic.observers.push((message) => this.#onMessage(message))
    this.#release = cluster.traffic.hold((message) => message === this.#held)
  }

  async run(): Promise<void> {
    const { change, moment, message } = this.#case
    const cluster = this.#cluster
    const operation = this.#start(this.#trial.operate())
    // The change begins when a message is held, or else after the operation and what follows from it.
    await Promise.race([operation.then(() => cluster.sleep(STEP_MS)), this.#whenHeld.promise])
    const heal = await CHANGES[change](cluster, { work: () => this.#work(async () => {}), probe: () => this.#probe() })
    await this.#untilReceiverKnows()
    if (moment === 'early' && this.#held !== null) this.#deliver()
    await this.#work(() => this.#deliverAmidWork(heal))
    this.#deliver()
    await Promise.all(this.#clients)
    assert.ok(message === NO_MESSAGE || this.#held !== null, 'the run sends the same messages as the undisturbed one')
  }

  #onMessage(message: Message): void {
    // Holding ApiVersions is the same as holding the request for which the connection was opened.
    const { isTarget = isAboveReplication } = this.#scenario
    if (!this.#isListing || message.kind === 'ApiVersions' || !isTarget(message)) return
    const label = labelOf(message)
    const count = (this.#counts.get(label) ?? 0) + 1
    this.#counts.set(label, count)
    if (count === 1 || !message.isIdle) this.messages.push(`${label}#${count}`)
    if (`${label}#${count}` !== this.#case.message) return
    this.#cluster.note('the next message is held')
    this.#held = message
    this.#whenHeld.resolve()
    this.#cluster.simulation.schedule(MAX_HOLD_MS, () => this.#deliver())
  }

  async #untilReceiverKnows(): Promise<void> {
    const cluster = this.#cluster
    const epochAt = (id: number) => cluster.partitionOf(cluster.subject, id).leaderEpoch
    const knows = () => this.#held !== null && epochAt(this.#held.to) === epochAt(CONTROLLER)
    for (let waitedMs = 0; waitedMs < STEP_MS && !knows(); waitedMs += 0.5) await cluster.sleep(0.5)
  }

  #work(deliver: () => Promise<void>): Promise<void> {
    this.#isListing = false
    return this.#trial.work(deliver)
  }

  /** The sender is frozen around the delivery, so that no newer message of it can hide the effect of the late one. */
  async #deliverAmidWork(heal: (() => void) | undefined): Promise<void> {
    const cluster = this.#cluster
    const sender = this.#held === null || this.#case.moment === 'early' ? null : cluster.node(this.#held.from)
    sender?.pause()
    this.#probe()
    await cluster.sleep(STEP_MS)
    this.#deliver()
    await cluster.sleep(STEP_MS)
    sender?.resume()
    await cluster.sleep(STEP_MS)
    this.#probe()
    await cluster.sleep(STEP_MS)
    heal?.()
  }

  #deliver(): void {
    this.#cluster.note('the held message is delivered')
    this.#release()
  }

  #probe(): void {
    if (this.#trial.probe !== undefined) this.#start(this.#trial.probe())
  }

  /** The cluster reports a failure of the client, so the returned promise does not. */
  #start(client: Promise<unknown>): Promise<unknown> {
    this.#cluster.watch(client)
    this.#clients.push(client)
    return client.catch(() => {})
  }
}
