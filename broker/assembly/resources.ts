// The steps of a start that concern milena.resources.file. A node without that property loads nothing for them.

import type { StartingNode } from '../../service/api/declared/at-start.ts'
import { hasClusterId } from '../replication/log-dirs/open-log-dirs.ts'
import { ConfigError } from './options.ts'
import type { NodeSetup } from './setup.ts'

type ApplyResources = (parts: Omit<StartingNode, 'shutdownHooks' | 'isNew'>) => Promise<void>

/** Reads the file early, so that a mistake in it stops the node before it joins its cluster. Throws ConfigError. */
export async function readResources(node: NodeSetup): Promise<ApplyResources | null> {
  const path = node.config.get('milena.resources.file')
  if (path === null || node.config.role.isControllerOnly) return null
  const { readAtStart, applyAtStart, isFileError } = await import('../../service/api/declared/at-start.ts')
  const refuse = (error: unknown): never => {
    throw isFileError(error) ? new ConfigError(`milena.resources.file cannot be applied: ${error.message}`) : error
  }
  const host = node.hostOf('service')
  try {
    const file = readAtStart(host, path)
    const known = { isNew: !hasClusterId(host.disk, node.config), shutdownHooks: node.shutdownHooks }
    return (parts) => applyAtStart(file, { ...parts, ...known, services: { ...parts.services, host } }).catch(refuse)
  } catch (error) {
    return refuse(error)
  }
}
