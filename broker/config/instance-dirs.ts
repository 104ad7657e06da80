// Where a node keeps the brokers of dedicated instances. A recovery of the metadata finds them without the catalog.

import { join, resolve } from 'node:path'
import type { Disk } from '../../host/disk.ts'
import type { BrokerConfig } from './broker-config.ts'
import { logDirPaths } from './log-dir-path.ts'

export const INSTANCE_ID = /^[0-9a-f-]{32,36}$/
/** milena.cluster.name has at most 100 characters, of which the id and a dot take 37. */
const MAX_NAME_PREFIX_LENGTH = 63

/** `logDir` is the node's first log directory. */
export function instancesRoot(config: BrokerConfig, logDir: string): string {
  const configured = config.get('milena.instances.dir')
  // The nodes of `milena cluster` share their properties.
  return configured === null ? `${resolve(logDir)}-instances` : resolve(configured, `node${config.nodeId}`)
}

export const instanceLogDir = (root: string, id: string): string => join(root, id, 'data')

/** The instance's milena.cluster.name. */
export const instanceClusterName = (clusterName: string, id: string): string =>
  `${clusterName.slice(0, MAX_NAME_PREFIX_LENGTH)}.${id}`

/** By the instance's id. Throws DiskError. */
export function instanceLogDirs(disk: Disk, config: BrokerConfig): Map<string, string> {
  const root = instancesRoot(config, logDirPaths(config.get('log.dirs'))[0]!)
  const ids = disk.exists(root) ? disk.list(root).flatMap(({ name }) => (INSTANCE_ID.test(name) ? name : [])) : []
  return new Map(ids.map((id) => [id, instanceLogDir(root, id)]))
}
