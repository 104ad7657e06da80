// Brings each broker's problems to the one that collects the list.
//
// The collector asks the brokers that count as running. It does not ask a fenced one, because the wait would delay
// every list. But a fenced broker that still runs knows why it is fenced, so it sends its report unasked.

import { countNodesOf, nodeOf } from '../../protocol/broker-ids.ts'
import { problemKinds } from '../../protocol/messages/cluster/list-problems.ts'
import { array, float64, int32, string, versions } from '../../protocol/schema.ts'
import { isMilena } from '../metadata/features.ts'
import type { BrokerImage } from '../metadata/image.ts'
import { privateCall, UNKNOWN_CALL } from '../network/peers/private-calls.ts'
import { nodeSubject, type Problem, problemOf } from './condition.ts'
import type { Contact } from './contacts.ts'
import type { Default } from './defaults.ts'
import { kindsOf, problemsIn } from './kinds.ts'
import type { ProblemSources } from './sources.ts'
import { UNASKED } from './unchecked.ts'

const V0 = versions(0, 0, { flexible: 0 })
const contacts = array({ service: string(), atMs: float64() }, { tag: 0 })
const defaults = array({ name: string(), value: string(), text: string() }, { tag: 1 })
const NodeProblems = privateCall('NodeProblems', V0, {}, { kinds: problemKinds, contacts, defaults })
const ReportProblems = privateCall('ReportProblems', V0, { brokerId: int32(), kinds: problemKinds }, {})

/** With one of these, a broker is fenced or soon will be. */
const CUT_OFF = ['broker_down', 'no_controller']

export type Node = Pick<ProblemSources, 'host' | 'nodeId' | 'metadata' | 'privateCalls'>

export interface ReportsOptions {
  /** Those of this broker. */
  problems(): Promise<Problem[]>
  contacts(): Contact[]
  defaults(): Default[]
  readonly timeoutMs: number
  /** For how long a report that was sent unasked counts. */
  readonly keptMs: number
}

export interface Report {
  /** The broker that has found the problems. */
  readonly brokerId: number
  readonly problems: readonly Problem[]
  readonly contacts: readonly Contact[]
  /** Empty if the broker is fenced. */
  readonly defaults: readonly Default[]
}

export class Reports {
  readonly #node: Node
  readonly #options: ReportsOptions
  /** Since when each broker has not reported. A broker that registers again or is fenced has a new image. */
  readonly #unaskedSinceMs = new WeakMap<BrokerImage, number>()
  readonly #received = new WeakMap<BrokerImage, Report & { readonly untilMs: number }>()

  constructor(node: Node, options: ReportsOptions) {
    const { host, metadata, privateCalls } = node
    this.#node = node
    this.#options = options
    privateCalls.serve(NodeProblems, async () => {
      return { kinds: kindsOf(await options.problems()), contacts: options.contacts(), defaults: options.defaults() }
    })
    privateCalls.serve(ReportProblems, ({ brokerId, kinds }) => {
      const broker = metadata.image.brokers.get(brokerId)
      const untilMs = host.clock.monotonic() + options.keptMs
      const problems = [...problemsIn(kinds)]
      if (broker) this.#received.set(broker, { brokerId, problems, contacts: [], defaults: [], untilMs })
      return {}
    })
  }

  /** A report that is lost is replaced by the next one. */
  sendIfCutOff(problems: readonly Problem[]): void {
    if (!problems.some(({ name }) => CUT_OFF.includes(name))) return
    const { nodeId: brokerId, privateCalls } = this.#node
    const report = { brokerId, kinds: kindsOf(problems) }
    for (const broker of this.#others.filter((one) => !one.fenced && isMilena(one))) {
      void privateCalls.toBroker(broker.id, ReportProblems, report, this.#options.timeoutMs)
    }
  }

  /** This broker's report comes first. A broker that gives none is a problem that this one has found. */
  async gather(): Promise<Report[]> {
    const { host, metadata, nodeId: brokerId } = this.#node
    const { running = [], fenced = [] } = Object.groupBy(this.#others, (one) => (one.fenced ? 'fenced' : 'running'))
    const [own, ...all] = await Promise.all([this.#options.problems(), ...running.map((one) => this.#ask(one))])
    // A broker that is shutting down has ended its checks, and may close its port before it has responded.
    const asked = all.filter((_, index) => !metadata.image.brokers.get(running[index]!.id)?.inControlledShutdown)
    const missing = asked.filter((one) => 'name' in one)
    const received = fenced.flatMap((broker) => this.#received.get(broker) ?? [])
    return [
      {
        brokerId,
        problems: [...own, ...missing, ...this.#isolation(running, missing)],
        contacts: this.#options.contacts(),
        defaults: this.#options.defaults(),
      },
      ...asked.filter((one) => 'brokerId' in one),
      ...received.filter(({ untilMs }) => host.clock.monotonic() < untilMs),
    ]
  }

  get #others(): BrokerImage[] {
    const { metadata, nodeId } = this.#node
    return [...metadata.image.brokers.values()].filter(({ id }) => id !== nodeId)
  }

  async #ask(broker: BrokerImage): Promise<Report | Problem> {
    const { host, privateCalls } = this.#node
    const sinceMs = this.#unaskedSinceMs.get(broker) ?? host.clock.now()
    // Apache Kafka closes the connection at this call.
    const response = isMilena(broker)
      ? await privateCalls.attempt(broker.id, NodeProblems, {}, this.#options.timeoutMs)
      : UNKNOWN_CALL
    if (response !== null && response !== UNKNOWN_CALL) {
      this.#unaskedSinceMs.delete(broker)
      const { kinds, contacts, defaults } = response
      return { brokerId: broker.id, problems: [...problemsIn(kinds)], contacts, defaults }
    }
    this.#unaskedSinceMs.set(broker, sinceMs)
    const name = response === null ? 'broker_silent' : 'broker_not_checked'
    const detail = response === null ? privateCalls.errorOf(broker.id) : ''
    return problemOf(UNASKED[name], { name, subject: nodeSubject(broker.id), detail }, sinceMs)
  }

  /** If only one other node runs, its silence is more likely its own fault. */
  #isolation(running: readonly BrokerImage[], missing: readonly Problem[]): Problem[] {
    const { nodeId } = this.#node
    const remote = running.filter(({ id }) => nodeOf(id) !== nodeOf(nodeId))
    const silent = missing.filter(({ name }) => name === 'broker_silent')
    const isSilent = ({ id }: BrokerImage) => silent.some(({ subject }) => subject.id === String(id))
    if (countNodesOf(remote) < 2 || !remote.every(isSilent)) return []
    const sinceMs = Math.max(...silent.map((one) => one.sinceMs))
    return [problemOf(UNASKED.node_isolated, { name: 'node_isolated', subject: nodeSubject(nodeId) }, sinceMs)]
  }
}
