// Decides when the controller plans which moves. The replicas of a restore come first, because writes wait for them.
// Then come the rebuilding of nodes and log directories that stay down, growth, the cores of each node, and balance.
// Only rebuilding and balance need milena.auto.balance.enable. A plan is kept until it is carried out or its nodes
// change, and only the moves in progress are stored, so a new controller simply plans again.

import type { Host } from '../../../host/host.ts'
import { hasFault } from '../../metadata/broker-health.ts'
import { brokerAnnotations } from '../../metadata/controller-annotations.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Decision } from '../decision.ts'
import type { ClusterState } from '../partitions/partition-change.ts'
import { Backlog } from './backlog.ts'
import { planCores } from './core-plans.ts'
import { type MoveEvent, reviewMoves, startMoves } from './moves.ts'
import { NodeWatch } from './node-watch.ts'
import { type Planning, planBalance, planRepairs, planRestore } from './plans.ts'
import { type Peers, SpacePoll } from './space.ts'

/** A node must be fit for this long before a repair uses it, so that nodes started together are seen together. */
const REPAIR_SETTLE_MS = 5000
/** Balancing waits until the nodes have been as they are for this long, and a failed target gets as long to return. */
const SETTLE_MS = 30_000

export class Balancer {
  readonly #host: Host
  readonly #space: SpacePoll
  readonly #nodes = new NodeWatch()
  readonly #restores = new Backlog()
  readonly #repairs = new Backlog()
  readonly #balancing = new Backlog()
  /** What was last logged of each lasting condition. */
  readonly #announced = new Map<string, string>()
  #pausedUntilMs = 0

  constructor(host: Host, peers: Peers) {
    this.#host = host
    this.#space = new SpacePoll(host, peers)
  }

  get unplacedCount(): number {
    return this.#repairs.unplacedCount
  }

  /** Looks after the moves in progress, also those of an earlier controller, and also if balancing is now off. */
  review(state: ClusterState): Decision<readonly MoveEvent[]> {
    const nowMs = this.#host.clock.monotonic()
    const delayMs = state.config.get('milena.auto.balance.delay.ms')
    const nodes = this.#nodes
    nodes.observe(state.image, nowMs)
    const decision = reviewMoves(state, nodes.isMostlyDown ? [] : nodes.unfitFor(Math.min(delayMs, SETTLE_MS)))
    for (const { outcome, failedIds = [] } of decision.response) {
      if (outcome === 'cancelled by a user') this.#pausedUntilMs = nowMs + delayMs
      for (const id of failedIds) if (hasFault(state.image.brokers.get(id))) nodes.shun(id, delayMs)
    }
    return decision
  }

  start(state: ClusterState): Decision<readonly MoveEvent[]> {
    const { image, config } = state
    const nodes = this.#nodes
    nodes.observe(image, this.#host.clock.monotonic())
    const isEnabled = config.get('milena.auto.balance.enable')
    const delayMs = config.get('milena.auto.balance.delay.ms')
    const gone = isEnabled ? nodes.downFor(delayMs) : []
    const failed = isEnabled ? nodes.failedFor(delayMs) : []
    if (isEnabled) this.#announceNodes(image, gone)
    const backlogs = [this.#restores, this.#repairs, this.#balancing]
    if (nodes.isMostlyDown || this.#host.clock.monotonic() < this.#pausedUntilMs) {
      for (const backlog of backlogs) backlog.clear()
      return { records: [], response: [] }
    }
    const targets = nodes.fitFor(Math.min(delayMs, REPAIR_SETTLE_MS))
    const space = this.#space
    if (space.takeRetry()) for (const backlog of backlogs) backlog.outdate()
    this.#refresh(this.#restores, image, String(targets), () => planRestore(state, targets, space))
    const restoring = this.#startFrom(this.#restores, state)
    if (restoring.records.length > 0) return restoring
    this.#refresh(this.#repairs, image, `${targets} ${gone} ${failed}`, function* () {
      const repairs = yield* planRepairs(state, targets, { nodes: gone, directories: failed }, space)
      if (repairs === null || repairs.moves.length > 0) return repairs
      return { ...repairs, moves: yield* planCores(state, targets) }
    })
    this.#announce(
      'warn',
      'replicas are missing, and no node has the disk space for them',
      this.unplacedCount > 0 ? targets : [],
    )
    // A node that is restarting, or has just joined, would change the result.
    const isSettled =
      nodes.downFor(0).length === gone.length &&
      nodes.fitFor(0).length === nodes.fitFor(Math.min(delayMs, SETTLE_MS)).length
    if (this.#repairs.moves.size > 0 || !isEnabled || !isSettled) {
      this.#balancing.clear()
      return this.#startFrom(this.#repairs, state)
    }
    this.#refresh(this.#balancing, image, String(targets), () => planBalance(state, targets, space))
    return this.#startFrom(this.#balancing, state)
  }

  /** To be called once the decision is committed. */
  log(events: readonly MoveEvent[]): void {
    for (const { outcome, reason, topic, partition, from, to } of events) {
      const fields = { reason, topic, partition, from: from.join(), to: to.join() }
      this.#host.logger.info(`automatic move ${outcome}`, fields)
    }
  }

  #startFrom({ moves }: Backlog, state: ClusterState): Decision<readonly MoveEvent[]> {
    const budget = moves.size === 0 ? null : this.#space.budget(state.image)
    return budget === null ? { records: [], response: [] } : startMoves(state, moves, budget)
  }

  #refresh(backlog: Backlog, image: MetadataImage, nodes: string, plan: () => Planning): void {
    if (!backlog.refresh(this.#host, image, nodes, plan)) return
    const [first] = backlog.moves
    this.#host.logger.info('automatic moves planned', { reason: first!.reason, partitions: backlog.moves.size })
  }

  #announceNodes({ brokers, configs }: MetadataImage, gone: readonly number[]): void {
    const all = [...brokers.values()]
    const fenced = this.#nodes.isMostlyDown ? all.filter((one) => one.fenced).map(({ id }) => id) : []
    const drained = all.map(({ id }) => id).filter((id) => brokerAnnotations(configs, id).isDrained === true)
    this.#announce('warn', 'most nodes are down, so no replica is moved', fenced)
    this.#announce('warn', 'nodes stay down, so their replicas are rebuilt wherever another node can take them', gone)
    this.#announce('info', 'drained nodes get no replicas until a reassignment gives them one', drained)
  }

  #announce(level: 'info' | 'warn', message: string, ids: readonly number[]): void {
    const brokerIds = ids.join()
    if (brokerIds !== '' && brokerIds !== this.#announced.get(message)) this.#host.logger[level](message, { brokerIds })
    this.#announced.set(message, brokerIds)
  }
}
