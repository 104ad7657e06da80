// Checks twice a second whether this broker can commit, and reports its faults in the heartbeats. The controller then
// moves its partitions (controller/brokers/unhealthy-brokers.ts). A single node has nobody to hand over to, and only
// watches the speed of its disks, for the list of problems.

import type { Host, Timer } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'
import type { Starvation } from '../../../host/scheduling/starvation.ts'
import { countNodes } from '../../../protocol/broker-ids.ts'
import type { GroupCommit } from '../../../storage/durability/commit/group-commit.ts'
import type { DiskSpace } from '../../../storage/limits/disk-space.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { bitsOf, FAULTS, type Fault, recordedBits, SLOW_BIT } from '../../metadata/broker-health.ts'
import type { BrokerLifecycle } from '../../metadata/broker-lifecycle.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { Relay } from '../../network/peers/relay.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import { BusyFollowers } from './busy-followers.ts'
import { DiskWatch } from './disk-watch.ts'
import { checkFollowers } from './follower-watch.ts'
import { LinkWatch } from './link-watch.ts'
import { PathChecks } from './path-checks.ts'
import { nextSelfFencing, type SelfFencing } from './self-fencing.ts'
import { SlowDisks } from './slow-disks.ts'
import { StallTimer } from './stall-timer.ts'

const ROUND_MS = 500
/** On starved CPUs a stall may last this many times as long. With the default, a hand-over still takes under 15 s. */
const MAX_SLOWDOWN = 2
/** A fault counts for this long after its last sign. The time doubles with each relapse, which damps flapping. */
const FIRST_HOLD_MS = 1000
const MAX_HOLD_MS = 8000
/** A fault is no relapse if the broker has been healthy for this long. */
const RELAPSE_WINDOW_MS = 600_000

export interface HealthOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: MetadataLoader
  readonly channel: Pick<ControllerChannel, 'controllerId' | 'isKafka'>
  readonly lifecycle: BrokerLifecycle
  readonly router: PeerRouter
  readonly calls: PrivateCalls
  readonly replicas: ReplicaManager
  readonly space: DiskSpace
  readonly starvation: Starvation
  readonly commits: Pick<GroupCommit, 'startedCount' | 'observer'>
  readonly keys: { readonly problem: string | null }
}

export class Health {
  readonly #options: HealthOptions
  readonly #stalls = new StallTimer()
  readonly #disks: DiskWatch
  readonly #slowDisks: SlowDisks
  readonly #paths: PathChecks
  readonly #links: LinkWatch
  readonly #relay: Relay
  readonly #busy: BusyFollowers
  readonly #faults = new Map<Fault, { readonly detail: string; readonly seenMs: number }>()
  #holdMs = FIRST_HOLD_MS
  #recoveredMs = Number.NEGATIVE_INFINITY
  #selfFencing: SelfFencing = 'undecided'
  /** The rounds since this broker was last seen fenced. */
  #unfencedRounds = 0
  #timer: Timer | null = null
  #isStopped = false

  /** The first check runs at once, so that a broker that starts on a full disk is not elected. */
  constructor(options: HealthOptions) {
    const { host, metadata, commits, replicas, space } = options
    this.#options = options
    this.#disks = new DiskWatch({ disk: host.disk, commits, replicas, space, stalls: this.#stalls })
    this.#slowDisks = new SlowDisks(options)
    this.#paths = new PathChecks({ ...options, slowdown: () => options.starvation.slowdown })
    this.#links = new LinkWatch({ ...options, paths: this.#paths })
    this.#relay = new Relay(options)
    options.router.relay = this.#relay
    this.#busy = new BusyFollowers({ ...options, isHealthy: () => (bitsOf(this.#faults.keys()) & ~SLOW_BIT) === 0 })
    const startInCluster = ({ brokers }: MetadataImage) => {
      if (this.#timer !== null || this.#isStopped || brokers.size < 2) return
      this.#timer = every(host.timers, ROUND_MS, () => this.#check())
    }
    metadata.subscribe(startInCluster)
    startInCluster(metadata.image)
    if (this.#timer !== null) this.#check()
  }

  get faults(): Fault[] {
    return [...this.#faults.keys()]
  }

  /** One line for each fault. */
  get problems(): string[] {
    return Array.from(this.#faults, ([fault, { detail }]) => `unhealthy: ${FAULTS[fault].text}: ${detail}`)
  }

  /** For each directory whose fsyncs stay slow, a text that says how slow. Only some of them are a fault. */
  get slowDirectories(): Map<string, string> {
    const texts = Array.from(this.#slowDisks.directories, ([path, ms]) => [path, fsyncText(path, ms)] as const)
    return new Map(texts)
  }

  stop(): void {
    this.#isStopped = true
    this.#slowDisks.stop()
    this.#timer?.cancel()
  }

  #check(): void {
    const { host } = this.#options
    const nowMs = host.clock.monotonic()
    const wasHealthy = this.#faults.size === 0
    for (const [fault, detail] of this.#findFaults(nowMs)) {
      if (!this.#faults.has(fault)) {
        host.logger.warn(`this broker is unhealthy, and hands over its partitions: ${FAULTS[fault].text}`, { detail })
      }
      this.#faults.set(fault, { detail, seenMs: nowMs })
    }
    if (wasHealthy && this.#faults.size > 0) {
      const isRelapse = nowMs - this.#recoveredMs < RELAPSE_WINDOW_MS
      this.#holdMs = isRelapse ? Math.min(MAX_HOLD_MS, 2 * this.#holdMs) : FIRST_HOLD_MS
    }
    for (const [fault, { seenMs }] of this.#faults) if (nowMs - seenMs >= this.#holdMs) this.#faults.delete(fault)
    if (!wasHealthy && this.#faults.size === 0) {
      this.#recoveredMs = nowMs
      host.logger.info('this broker is healthy again')
    }
    this.#report()
  }

  #findFaults(nowMs: number): Map<Fault, string> {
    const { config, metadata, replicas, keys } = this.#options
    const { image } = metadata
    const limitMs = config.get('milena.stall.timeout.ms') * Math.min(MAX_SLOWDOWN, this.#options.starvation.slowdown)
    const limitRounds = Math.ceil(limitMs / ROUND_MS)
    this.#stalls.beginRound(limitRounds)
    const found = new Map(this.#disks.faults(image, nowMs))
    if (this.#slowDisks.isLagging) {
      found.set('disk_slow', [...this.slowDirectories.values()].join(', ') || 'it has only just recovered')
    }
    if (keys.problem !== null) found.set('key_unavailable', keys.problem)
    const { cutOff } = this.#paths
    const silentBeforeMs = nowMs - config.get('replica.fetch.wait.max.ms') - ROUND_MS
    replicas.active.wakeSessionsSilentSince(silentBeforeMs)
    const stalled = checkFollowers({
      image,
      partitions: replicas.active.list(),
      stalls: this.#stalls,
      busy: this.#busy,
      silentBeforeMs,
      dropsFollowers: !config.staticValues.has('replica.lag.time.max.ms'),
    })
    for (const id of stalled) cutOff.add(id)
    // A broken path to one broker may be that broker's fault just as well.
    if (cutOff.size < 2) cutOff.clear()
    else found.set('unreachable', listOf(cutOff))
    const lost = this.#links.check(limitRounds)
    if (lost.length > 0) found.set(countNodes(lost) > 1 ? 'links_broken' : 'link_broken', listOf(lost))
    this.#relay.lostPeerIds = this.#links.lostPeers(limitRounds)
    this.#paths.checkAll()
    this.#unfencedRounds = image.brokers.get(config.nodeId)?.fenced === false ? this.#unfencedRounds + 1 : 0
    // The check waits a round, because the others do not call a broker that they still see as fenced.
    if (this.#unfencedRounds === 2) void this.#paths.checkAfterUnfencing()
    return found
  }

  #report(): void {
    const { config, metadata, channel, lifecycle } = this.#options
    const { image } = metadata
    const faultBits = bitsOf(this.#faults.keys())
    const controller = image.brokers.get(channel.controllerId)
    const ignoresFaults = channel.isKafka || (controller !== undefined && recordedBits(controller) === undefined)
    // A fenced broker cannot stand in when another one fails, which is too high a price for quicker writes.
    const fencingBits = faultBits & ~SLOW_BIT
    if (fencingBits === 0) this.#selfFencing = 'undecided'
    else if (ignoresFaults || this.#selfFencing === 'fenced') {
      const minIsrOf = (topic: string) => config.logConfigFor(topic).minInsyncReplicas
      this.#selfFencing = nextSelfFencing(this.#selfFencing, image, config.nodeId, minIsrOf, fencingBits)
    }
    const wantsFence = this.#selfFencing === 'fenced'
    const before = lifecycle.health
    lifecycle.health = { faultBits, lostPeerIds: this.#relay.lostPeerIds, wantsFence }
    if (before.faultBits !== faultBits || before.wantsFence !== wantsFence) lifecycle.report()
  }
}

const fsyncText = (path: string, ms: number): string => `an fsync in ${path} takes ${Math.round(ms)} ms`

function listOf(brokerIds: Iterable<number>): string {
  const ids = [...brokerIds].sort((a, b) => a - b)
  return `${ids.length === 1 ? 'broker' : 'brokers'} ${ids.join(', ')}`
}
