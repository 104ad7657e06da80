// Watches for disks whose fsyncs stay slow. While commits are quick it only times some of them. A slow one starts
// rounds of probes, here and on the other nodes, which go on until the disk is quick again (slow-disk-detector.ts).

import type { Host } from '../../../host/host.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { float64, versions } from '../../../protocol/schema.ts'
import type { GroupCommit, Syncable, SyncObserver } from '../../../storage/durability/commit/group-commit.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type PrivateCalls, privateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import { probeFsync } from './fsync-probe.ts'
import { type NodeSample, SLOW_FSYNC_MS, SlowDiskDetector, slowestOf } from './slow-disk-detector.ts'

const SampleDisks = privateCall(
  'SampleDisks',
  versions(0, 0, { flexible: 0 }),
  {},
  { fsyncMs: float64(), workSize: float64() },
)

const SILENT: NodeSample = { fsyncMs: Number.POSITIVE_INFINITY, workSize: 0 }
const CALL_TIMEOUT_MS = 1500
/** The pauses between rounds. A peer that asks within the second one gets the last probe's result. */
const PAUSE_MS = 1000
const STEADY_PAUSE_MS = 4000
/** A recovered disk has to keep up for this long. The time doubles with each relapse. */
const FIRST_HOLD_MS = 10_000
const MAX_HOLD_MS = 320_000
const RELAPSE_WINDOW_MS = 600_000
/** An fsync counts as the work of writing this many bytes. */
const FSYNC_WORK_SIZE = 16 * 1024

export interface SlowDisksOptions {
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly router: Pick<PeerRouter, 'nodeId'>
  readonly calls: PrivateCalls
  readonly replicas: Pick<ReplicaManager, 'directories' | 'partitions' | 'fetchers'>
  readonly commits: Pick<GroupCommit, 'startedCount' | 'observer'>
}

export class SlowDisks implements SyncObserver {
  readonly #options: SlowDisksOptions
  readonly #task: Task
  /** One commit at a time is timed. */
  #timed: Syncable | null = null
  #timedSinceMs = 0
  #detector: SlowDiskDetector | null = null
  #probing: Promise<Map<string, number>> | null = null
  #lastProbe = { atMs: Number.NEGATIVE_INFINITY, fsyncMs: 0 }
  #holdMs = FIRST_HOLD_MS
  #laggedMs = Number.NEGATIVE_INFINITY

  constructor(options: SlowDisksOptions) {
    this.#options = options
    // A probe that hangs is listed as a fault of the disk.
    this.#task = new Task(options.host, () => this.#runRound())
    options.commits.observer = this
    options.calls.serve(SampleDisks, () => this.#sample())
  }

  /** Whether this broker's disk is far slower than those of the other nodes. */
  get isLagging(): boolean {
    return this.#detector?.isLagging === true
  }

  /** The milliseconds of an fsync in each directory that stays slow, whatever the other nodes take. */
  get directories(): ReadonlyMap<string, number> {
    return this.#detector?.slowDirectories ?? new Map()
  }

  stop(): void {
    this.#task.stop()
  }

  onSyncStarted(sync: Syncable): void {
    if (this.#timed !== null) return
    this.#timed = sync
    this.#timedSinceMs = this.#options.host.clock.monotonic()
  }

  onSyncEnded(sync: Syncable): void {
    if (sync !== this.#timed) return
    this.#timed = null
    const nowMs = this.#options.host.clock.monotonic()
    if (this.#detector !== null || nowMs - this.#timedSinceMs < SLOW_FSYNC_MS) return
    this.#detector = new SlowDiskDetector(nowMs)
    this.#task.schedule(PAUSE_MS)
  }

  async #runRound(): Promise<number | null> {
    const detector = this.#detector!
    const fsyncMs = await this.#probe()
    const isQuick = slowestOf(fsyncMs) < SLOW_FSYNC_MS / 2
    const nodes = isQuick || this.#task.isStopped ? new Map<number, NodeSample>() : await this.#sampleNodes()
    const ownId = nodeOf(this.#options.router.nodeId)
    const workSize = nodes.get(ownId)?.workSize ?? 0
    nodes.delete(ownId)
    const atMs = this.#options.host.clock.monotonic()
    const wasLagging = detector.isLagging
    detector.add({ atMs, fsyncMs, workSize, peers: nodes }, this.#holdMs)
    if (detector.isLagging && !wasLagging) {
      const isRelapse = atMs - this.#laggedMs < RELAPSE_WINDOW_MS
      this.#holdMs = isRelapse ? Math.min(MAX_HOLD_MS, 2 * this.#holdMs) : FIRST_HOLD_MS
    }
    if (detector.isLagging) this.#laggedMs = atMs
    if (!detector.isOver) return detector.isSteady ? STEADY_PAUSE_MS : PAUSE_MS
    this.#detector = null
    return null
  }

  /** The brokers of one node share its disks. Kafka and a starting broker cannot be asked, and are left out. */
  async #sampleNodes(): Promise<Map<number, NodeSample>> {
    const { metadata, calls } = this.#options
    const nodes = new Map<number, NodeSample>()
    const asked = [...metadata.image.brokers.values()].filter((one) => !one.fenced && isMilena(one))
    const samples = await Promise.all(asked.map(({ id }) => calls.attempt(id, SampleDisks, {}, CALL_TIMEOUT_MS)))
    for (const [index, sample] of samples.entries()) {
      if (sample === UNKNOWN_CALL) continue
      const nodeId = nodeOf(asked[index]!.id)
      const { fsyncMs, workSize } = sample ?? SILENT
      const sum = nodes.get(nodeId) ?? { fsyncMs: 0, workSize: 0 }
      nodes.set(nodeId, { fsyncMs: Math.max(sum.fsyncMs, fsyncMs), workSize: sum.workSize + workSize })
    }
    return nodes
  }

  async #sample(): Promise<NodeSample> {
    if (this.#options.host.clock.monotonic() - this.#lastProbe.atMs > STEADY_PAUSE_MS) await this.#probe()
    return { fsyncMs: this.#lastProbe.fsyncMs, workSize: this.#countWork() }
  }

  #probe(): Promise<Map<string, number>> {
    this.#probing ??= this.#probeDirectories().finally(() => {
      this.#probing = null
    })
    return this.#probing
  }

  async #probeDirectories(): Promise<Map<string, number>> {
    const { host, replicas } = this.#options
    const fsyncMs = new Map<string, number>()
    const online = this.#task.isStopped ? [] : replicas.directories.filter(({ isOffline }) => !isOffline)
    // A disk that has been drained delays no write.
    const used = online.filter(({ logCount }) => logCount > 0)
    const probed = used.length > 0 ? used : online
    const results = await Promise.all(probed.map(({ path }) => probeFsync(host, path)))
    for (const [index, ms] of results.entries()) if (ms !== null) fsyncMs.set(probed[index]!.path, ms)
    // A broker without a working disk must not count as a quick one.
    this.#lastProbe = { atMs: host.clock.monotonic(), fsyncMs: fsyncMs.size > 0 ? slowestOf(fsyncMs) : SILENT.fsyncMs }
    return fsyncMs
  }

  /** The operating system's counts, where there are any, also cover compaction and reads. */
  #countWork(): number {
    const { host, replicas, commits } = this.#options
    const { read = 0, write = 0 } = host.usage?.().diskBytes ?? {}
    let size = read + write + replicas.fetchers.bytesIn + FSYNC_WORK_SIZE * commits.startedCount
    for (const { bytesIn } of replicas.partitions()) size += bytesIn
    return size
  }
}
