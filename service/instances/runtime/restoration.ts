// Gives an instance that is to be restored its new brokers, which then restore themselves as any cluster does.

import { isUnconfirmed, type ServicePort } from '../../../broker/api/service-port.ts'
import { ABSENT, ANY_REVISION, check, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import {
  allBrokersOf,
  BROKER_REPORTS,
  INSTANCES,
  type Instance,
  type InstanceBroker,
  RESTORING_FORMAT,
  reportKey,
} from '../definition.ts'
import { InstanceError } from '../errors.ts'
import { etcdNameOf, nodesByZone, type PlacementServices, placeOneMore, withoutSilentNodes } from '../placement.ts'
import type { BrokerView, InstanceStore } from '../store.ts'

/**
 * Places the brokers, or notes in the definition why not. `mayWait`: for more nodes of a cluster that is being
 * restored.
 */
export async function placeRestored(
  services: ServicePort,
  store: InstanceStore,
  { value: instance, revision }: Entry<Instance>,
  mayWait: boolean,
): Promise<void> {
  const { catalog, metadata, host } = services
  const update = (change: () => Instance | null) =>
    store.update(instance.id, () => (catalog.get(INSTANCES, instance.id)?.revision === revision ? change() : null))
  try {
    const point = await pointOf(services, instance)
    const reports = catalog.list(BROKER_REPORTS).filter(({ key }) => key.startsWith(`${instance.id}/`))
    const removals = reports.map(({ key }) => remove(BROKER_REPORTS, key, ANY_REVISION))
    if (removals.length > 0) await catalog.write([check(INSTANCES, instance.id, revision), ...removals])
    const live = await withoutSilentNodes(services, [...nodesByZone(services).keys()])
    await update(() => ({
      ...instance,
      ...placement(live, store.all(), instance, mayWait && isUnconfirmed(metadata.image.configs)),
      format: RESTORING_FORMAT,
      failure: null,
      etcdName: etcdNameOf(services, instance.id),
      restore: { ...instance.restore!, point, placedAtMs: host.clock.now() },
    }))
  } catch (error) {
    if (!(error instanceof InstanceError)) throw error
    if (instance.failure !== error.message) await update(() => ({ ...instance, failure: error.message }))
  }
}

/**
 * The other brokers start only when the first has reported that it serves. If its node is lost before that, or it
 * keeps failing, as on a broken disk, the restore begins again with another broker in the first place.
 */
export async function beginOnOtherBroker(
  { catalog, config, host }: ServicePort,
  { value: instance, revision }: Entry<Instance>,
  brokers: readonly BrokerView[],
): Promise<void> {
  const first = brokers[0]!
  // Each attempt leaves a before-restore folder. The delay limits their number if the restore fails on every broker.
  const triedMs = host.clock.now() - instance.restore!.placedAtMs!
  const keepsFailing = first.state === 'down' && triedMs >= config.get('milena.auto.balance.delay.ms')
  if (first.report?.hasServed || !(first.state === 'unreachable' || keepsFailing)) return
  const next = brokers.findIndex((broker) => broker !== first && broker.state !== 'unreachable')
  if (next < 0) return
  const key = reportKey(instance.id, first.id)
  const rotated = [...instance.brokers.slice(next), ...instance.brokers.slice(0, next)]
  const restore = { ...instance.restore!, placedAtMs: host.clock.now() }
  await catalog.write([
    // The write fails if the first broker has reported meanwhile, because the others may then have started.
    remove(BROKER_REPORTS, key, catalog.get(BROKER_REPORTS, key)?.revision ?? ABSENT),
    put(INSTANCES, instance.id, { ...instance, brokers: rotated, restore }, revision),
  ])
}

/** An instance never starts empty in place of its records. Rejects with InstanceError or StoreError. */
async function pointOf({ config, tiering }: ServicePort, { id, restore }: Instance): Promise<string | null> {
  const refuse = (message: string) => new InstanceError('status-forbids', message)
  if (config.get('milena.remote.read.only')) throw refuse('a rehearsal starts no instances')
  if (!tiering?.backups) throw refuse('the node has no bucket to restore it from')
  const [oldest] = await tiering.backups.pointsOfInstance(id)
  if (oldest === undefined) throw refuse('the bucket has no restore point of it')
  const { point } = restore!
  // The instance's points are thinned out at other times than the cluster's.
  return point?.includes('T') && Date.parse(point) < oldest.timeMs ? oldest.id : point
}

function placement(services: PlacementServices, all: readonly Instance[], instance: Instance, mayWait: boolean) {
  const former = instance.restore!.brokers.slice(0, services.config.role.isOnEtcd ? undefined : 1)
  const present = [...nodesByZone(services).keys()]
  const kept = instance.zones.filter((zone) => present.includes(zone))
  const zones = kept.length > 0 || mayWait ? kept : present
  const usedPorts = new Set(all.flatMap(allBrokersOf).flatMap(({ port, internalPort }) => [port, internalPort]))
  const brokers: InstanceBroker[] = []
  for (const _ of former) {
    const nodeIds = former.map(({ nodeId }) => nodeId)
    const added = placeOneMore(services, all, { zones, brokers }, brokers, brokers.length, nodeIds)
    if (added === null) break
    // Clients know the former address.
    const old = former.length === 1 ? former[0] : former.find(({ nodeId }) => nodeId === added.nodeId)
    const isFree = old !== undefined && !usedPorts.has(old.port) && !usedPorts.has(old.internalPort)
    brokers.push(isFree ? { ...added, port: old.port, internalPort: old.internalPort } : added)
  }
  const isWhole = brokers.length === former.length
  if (brokers.length === 0 || (mayWait && !isWhole)) {
    throw new InstanceError(
      'no-capacity',
      `its restore waits for nodes: ${brokers.length} of ${former.length} can take it`,
    )
  }
  return { zones, brokers, plannedBrokerCount: brokers.length }
}
