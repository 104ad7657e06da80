// Leads all brokers through the steps of a snapshot barrier (broker-barrier.ts), and gathers their reports. A broker
// that fails is left out, and the others go on.

import { randomUuid } from '../../../host/random/random-uuid.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { hasBucket } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { COPIES, MANIFESTS, type TieringContext } from '../context.ts'
import { instancesWithoutPoint } from '../instance-prefixes.ts'
import { decodeReport, type KnownReport } from '../state/reports.ts'
import { pointBudget } from '../state/tables.ts'
import { MAX_HOLD_MS } from './broker-barrier.ts'
import {
  AdvanceBarrier,
  BARRIER_STEPS,
  type BarrierPlan,
  type BarrierReport,
  NoteSaved,
  type Packing,
  PrepareBarrier,
  ReadBarrier,
} from './calls.ts'
import { type Scope, scopeOf } from './scope.ts'
import { type ClusterState, type Snapshot, stateOf, type Unsaved } from './snapshot.ts'

const CALL_TIMEOUT_MS = 3000
/** Two steps may time out before the other brokers' holds end. */
const STEP_TIMEOUT_MS = MAX_HOLD_MS * 0.4
const POLL_MS = 250

export interface ClusterBarrier {
  readonly timeMs: number
  /** These three were read right after the barrier, so they have every topic and key that its records need. */
  readonly image: MetadataImage
  readonly scope: Scope
  readonly state: ClusterState
  /** By broker. */
  readonly reports: ReadonlyMap<number, BarrierReport>
  /** The manifests' revisions before the barrier. Objects that only an earlier one refers to may have been deleted. */
  readonly minRevisions: Readonly<Record<'tier' | 'copy', ReadonlyMap<string, number>>>
}

export interface BarrierOptions extends Omit<BarrierPlan, 'copied' | 'tiered' | 'packing'> {
  readonly packing: Omit<Packing, 'knownIds'>
  /** By broker. The barrier replaces them with its own. */
  readonly lastReports: Map<number, KnownReport>
}

/** `keepAlive` is called while the uploads last. Rejects as it does, and with CatalogUnavailable. */
export async function runBarrier(
  context: TieringContext,
  { packing, lastReports, ...options }: BarrierOptions,
  keepAlive: () => Promise<void>,
): Promise<ClusterBarrier> {
  const { host, calls, catalog, metadata } = context
  const revisionsOf = (entries: readonly { key: string; revision: number }[]) =>
    new Map(entries.map(({ key, revision }) => [key, revision]))
  const minRevisions = { tier: revisionsOf(catalog.list(MANIFESTS)), copy: revisionsOf(catalog.list(COPIES)) }
  const { copied, tiered } = scopeOf(context)
  const earlier = new Map(lastReports)
  lastReports.clear()
  const knownIds = Object.fromEntries(Array.from(earlier, ([brokerId, { barrierId }]) => [brokerId, barrierId]))
  const plan: BarrierPlan = {
    ...options,
    packing: { ...packing, knownIds },
    copied: copied.map(({ id }) => id),
    tiered: tiered.map(({ id }) => id),
  }
  const id = randomUuid(host.random)
  const running = [...metadata.image.brokers.values()].filter(({ fenced }) => !fenced)
  let brokerIds = running.filter(hasBucket).map((broker) => broker.id)
  const askAll = async (ask: (brokerId: number) => Promise<{ isValid: boolean } | null>): Promise<void> => {
    const responses = await Promise.all(brokerIds.map(ask))
    brokerIds = brokerIds.filter((_, at) => responses[at]?.isValid)
  }
  const encoded = Buffer.from(JSON.stringify(plan))
  await askAll((to) => calls.toBroker(to, PrepareBarrier, { id, plan: encoded }, CALL_TIMEOUT_MS))
  const timeMs = host.clock.now()
  for (const step of BARRIER_STEPS)
    await askAll((to) => calls.toBroker(to, AdvanceBarrier, { id, step }, STEP_TIMEOUT_MS))

  const [isCurrent] = await Promise.all([metadata.catchUp(CALL_TIMEOUT_MS), catalog.sync()])
  const { image } = metadata
  const scope = scopeOf(context)
  const state = stateOf(image, catalog, plan.isSealed, unsavedOf(context, scope, plan.isSealed))
  const known = { timeMs, image, scope, state, minRevisions }
  const reports = new Map<number, BarrierReport>()
  const reading = Promise.all(brokerIds.map((from) => readReport(context, from, id, earlier.get(from))))
  while ((await within(host.timers, POLL_MS, reading, undefined)) === undefined) await keepAlive()
  for (const [at, read] of (await reading).entries()) {
    if (read === null) continue
    reports.set(brokerIds[at]!, read.report)
    lastReports.set(brokerIds[at]!, { barrierId: id, tables: read.tables })
  }
  // The image must show every election that came before the barrier. Without a controller, the brokers vouch for that.
  const agreeing = [...reports.values()].filter(({ metadataOffset }) => metadataOffset <= image.offset)
  return { ...known, reports: isCurrent || agreeing.length === running.length ? reports : new Map() }
}

async function readReport({ host, calls }: TieringContext, brokerId: number, id: string, known?: KnownReport) {
  const parts: Buffer[] = []
  for (let position = 0; ;) {
    const response = await calls.toBroker(brokerId, ReadBarrier, { id, position }, CALL_TIMEOUT_MS)
    if (!response?.isValid) return null
    parts.push(Buffer.from(response.part))
    position += response.part.length
    if (position > 0 && position === response.size) {
      return await pointBudget(host).run(decodeReport(Buffer.concat(parts), known))
    }
  }
}

/** Lets the tiered records of the newest restore point leave the disks. A leader that misses it hears the next time. */
export function announce({ calls, metadata: { image } }: TieringContext, snapshot: Snapshot): void {
  const saved = [...image.topics.values()].flatMap(({ id: topicId, partitions }) =>
    partitions.flatMap(({ leader }, index) => {
      const tier = snapshot.partitions[partitionKey(topicId, index)]?.tier
      return tier === undefined || leader < 0 ? [] : { leader, topicId, index, endOffset: tier.endOffset }
    }),
  )
  for (const [leader, partitions] of Map.groupBy(saved, (one) => one.leader)) {
    void calls.toBroker(leader, NoteSaved, { partitions }, CALL_TIMEOUT_MS)
  }
}

/** With backups, a topic is left out only by the operator's choice. Without a key, the instances' definitions are. */
function unsavedOf(context: TieringContext, { isBackup, copied, tiered }: Scope, isSealed: boolean): Unsaved {
  const { config, metadata } = context
  const countOf = (topics: Iterable<{ name: string }>) =>
    [...topics].filter(({ name }) => !isInternalTopic(name)).length
  return {
    topics: isBackup ? 0 : countOf(metadata.image.topics.values()) - countOf(copied) - countOf(tiered),
    instances: isSealed && config.get('milena.instances.backup.enable') ? instancesWithoutPoint(context) : 0,
  }
}
