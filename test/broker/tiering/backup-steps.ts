// What the tests of backups share.

import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { TieredCluster } from './harness.ts'

export const BACKUP = { 'milena.backup.enable': 'true' }
export const RESTORE = { ...BACKUP, 'milena.remote.restore': 'true' }

export async function backedUp(properties = {}, ageMs = 0) {
  const cluster = await TieredCluster.start({ 'remote.storage.enable': 'false' }, [1], { ...BACKUP, ...properties })
  await cluster.produce(3, { timestamp: cluster.nodes.node(1).wallClockMs() - ageMs, size: 40 })
  await cluster.run(2000)
  return cluster
}

export async function restored(lost: TieredCluster, properties: object) {
  const cluster = lost.afterDisaster()
  await cluster.restart(1, properties)
  await cluster.run(3000)
  return cluster
}

export const backupCoordinatorOf = ({ nodes }: TieredCluster) => nodes.services(1).tiering.backupCoordinator
export const configureCluster = ({ nodes }: TieredCluster, changes: object) =>
  nodes.simulation.complete(alterConfigs(nodes.localClient(1).as(BROKER), { type: 'broker', name: '' }, changes))
