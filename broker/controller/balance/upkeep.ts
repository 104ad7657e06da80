// The controller's periodic work on replication. The balancer and its planner are loaded only when balancing is
// enabled, a topic lacks replicas after growth, a node has several cores, or an earlier controller has left moves. A
// single broker does nothing here.

import type { Host } from '../../../host/host.ts'
import { hasFurtherCores } from '../../../protocol/broker-ids.ts'
import { automaticMoves } from '../../metadata/controller-annotations.ts'
import { NotCommitted } from '../../metadata/controller-channel.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { ControllerState, Decision } from '../decision.ts'
import type { ClusterState } from '../partitions/partition-change.ts'
import { eligibleBrokers, isSameCluster } from './assignments.ts'
import type { Balancer } from './balancer.ts'
import { shortTopics } from './growth.ts'
import { adjustMinIsr } from './min-isr.ts'
import type { Peers } from './space.ts'

const INTERVAL_MS = 250

let loaded: typeof import('./balancer.ts') | null = null

/** A simulation calls this first, because an import takes real time and would make a seed's run irreproducible. */
export async function loadBalancer(): Promise<typeof import('./balancer.ts')> {
  loaded ??= await import('./balancer.ts')
  return loaded
}

/** Decides, and resolves when the records are committed. */
type Run = <Response>(decide: (state: ControllerState) => Decision<Response>) => Promise<Response>

export class Upkeep {
  readonly #host: Host
  readonly #peers: Peers
  readonly #run: Run
  #balancer: Balancer | null = null
  #checked: MetadataImage | null = null
  /** Infinite while a round runs. */
  #nextRoundMs = 0

  constructor(host: Host, peers: Peers, run: Run) {
    this.#peers = peers
    this.#host = host
    // Most rounds change nothing, and must then cost no request to etcd.
    this.#run = (decide) =>
      run((state) => {
        const decision = decide(state)
        return { ...decision, isRoutine: decision.records.length === 0 }
      })
  }

  /** The replicas that a rebuild or growth cannot place for lack of disk space. */
  get unplacedCount(): number {
    return this.#balancer?.unplacedCount ?? 0
  }

  tick(state: ClusterState): void {
    const { clock, logger } = this.#host
    const { brokers, configs } = state.image
    if (clock.monotonic() < this.#nextRoundMs || (brokers.size < 2 && automaticMoves(configs).size === 0)) return
    this.#nextRoundMs = Number.POSITIVE_INFINITY
    void this.#round(state)
      .catch((error: unknown) => {
        this.#checked = null
        if (!(error instanceof NotCommitted)) throw error
        logger.debug('a round of growing and balancing was not committed', { error: error.message })
      })
      .finally(() => {
        this.#nextRoundMs = clock.monotonic() + INTERVAL_MS
      })
  }

  async #round(state: ClusterState): Promise<void> {
    if (!isSameCluster(state.image, this.#checked)) {
      this.#checked = state.image
      if (this.#balancer === null && needsBalancer(state))
        this.#balancer = new (await loadBalancer()).Balancer(this.#host, this.#peers)
      for (const { topic, minIsr } of await this.#run(adjustMinIsr)) {
        const subject = topic === '' ? "the cluster's min.insync.replicas" : 'min.insync.replicas of a topic'
        const fields = { ...(topic !== '' && { topic }), minIsr: minIsr ?? 'inherited' }
        this.#host.logger.info(`${subject} is set as in a new cluster`, fields)
      }
    }
    const balancer = this.#balancer
    if (balancer === null) return
    balancer.log(await this.#run((current) => balancer.review(current)))
    balancer.log(await this.#run((current) => balancer.start(current)))
  }
}

function needsBalancer(state: ClusterState): boolean {
  const { image, config } = state
  if (config.get('milena.auto.balance.enable') || automaticMoves(image.configs).size > 0) return true
  return hasFurtherCores(image.brokers) || shortTopics(state, eligibleBrokers(image)).size > 0
}
