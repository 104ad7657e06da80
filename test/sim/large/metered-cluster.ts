// A simulated cluster on etcd that counts the work of its nodes. Each node's scheduler takes its time from that count,
// so long jobs are sliced as on a real machine, and other events come between the slices.

import { Broker } from '../../../broker/assembly/broker.ts'
import { afterMicrotasks } from '../../../host/scheduling/microtask.ts'
import { Scheduler } from '../../../host/scheduling/scheduler.ts'
import type { SimulatedHost } from '../../../host/simulated/node.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { busiestOf, counter } from './steps.ts'

/** The order of magnitude on one core. */
const STEPS_PER_MS = 5000
const STEPS_PER_DISK_CALL = 25
/** The virtual time between two slices of a job. */
const TURN_MS = 0.05

export interface Work {
  readonly steps: number
  readonly diskCalls: number
  /** The steps of one event and of all the promises that it settles, on a node that is serving. */
  readonly longestTurn: number
  readonly virtualMs: number
  /** The places in the source with the most steps. */
  readonly busiest: readonly string[]
}

export class MeteredCluster extends FaultyCluster {
  /** The node that the current event belongs to. */
  #running: { readonly id: number; readonly isServing: boolean } | null = null
  #eventStart = 0
  #samples: number[] = []
  #samplesOfLongest: number[] = []
  readonly #stepsOfNodes = new Map<number, number>()
  #work = { steps: 0, diskCalls: 0, longestTurn: 0 }

  constructor(properties: Record<string, string>, seed: number) {
    super(properties, seed, { etcdMembers: 1 })
    // The full scans that check the sets of changed partitions would be counted.
    this.simulation.verifies = false
    const schedule = this.simulation.schedule.bind(this.simulation)
    this.simulation.schedule = (delayMs, run) =>
      schedule(delayMs, () => {
        this.#endEvent()
        run()
      })
    const client = this.clientHost as SimulatedHost
    client.dispatch = (run) => {
      this.#endEvent()
      run()
    }
  }

  override launch(id: number, properties = {}): Promise<Broker> {
    this.#endEvent()
    const host = this.node(id).restart() as SimulatedHost
    this.#meter(id, host)
    return Broker.start({ host, properties: { ...this.propertiesOf(id), ...properties } })
  }

  async measure(event: () => Promise<void>): Promise<Work> {
    const startMs = this.simulation.nowMs
    this.#endEvent()
    this.#work = { steps: 0, diskCalls: 0, longestTurn: 0 }
    this.#samples = []
    await event()
    this.#endEvent()
    const busiest = [...busiestOf(this.#samples), 'in the longest turn:', ...busiestOf(this.#samplesOfLongest)]
    return { ...this.#work, virtualMs: Math.round(this.simulation.nowMs - startMs), busiest }
  }

  #meter(id: number, host: SimulatedHost): void {
    const dispatch = host.dispatch.bind(host)
    host.dispatch = (run) => {
      // The arrival of bytes is one event for both ends.
      if (this.#running?.id !== id) this.#endEvent()
      this.#running ??= { id, isServing: this.stateOf(id) === 'running' }
      dispatch(run)
    }
    this.node(id).disk.fault = () => {
      this.#work.diskCalls++
      counter.steps += STEPS_PER_DISK_CALL
      return null
    }
    // The simulation would end the turns of all nodes in one event.
    const atEndOfTurn: (() => void)[] = []
    const endOfTurn = (run: () => void): void => {
      if (atEndOfTurn.push(run) > 1) return
      this.simulation.schedule(TURN_MS, () => {
        for (const callback of atEndOfTurn.splice(0)) host.dispatch(callback)
      })
    }
    const scheduler = new Scheduler({
      monotonic: () => ((this.#stepsOfNodes.get(id) ?? 0) + counter.steps - this.#eventStart) / STEPS_PER_MS,
      endOfTurn,
      afterMicrotasks: (run) => afterMicrotasks(() => host.dispatch(run)),
    })
    Object.assign(host.timers, { endOfTurn, scheduler })
  }

  #endEvent(): void {
    const steps = counter.steps - this.#eventStart
    this.#eventStart = counter.steps
    const samples = counter.samples.splice(0)
    if (this.#running === null) return
    const { id, isServing } = this.#running
    this.#running = null
    this.#stepsOfNodes.set(id, (this.#stepsOfNodes.get(id) ?? 0) + steps)
    this.#work.steps += steps
    for (const sample of samples) this.#samples.push(sample)
    if (!isServing || steps <= this.#work.longestTurn) return
    this.#work.longestTurn = steps
    this.#samplesOfLongest = samples
  }
}
