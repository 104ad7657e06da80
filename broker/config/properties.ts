// server.properties: reading one (java.util.Properties' format) and checking what it says before the broker starts.

import { brokerConfigRow, brokerConfigs, shippedProperties } from './broker-configs.ts'
import { configFault, splitList } from './config-row.ts'
import { perIpFault } from './connections-per-ip.ts'
import { CORDONED_LOG_DIRS, cordonFault } from './cordoned-log-dirs.ts'
import { actsOfListener, baseOfListener } from './listener-configs.ts'
import { nearestName } from './nearest-name.ts'

const AUTHORIZER = 'authorizer.class.name'

export type Properties = Readonly<Record<string, string>>

export interface PropertiesReport {
  /** Any of them keeps the broker from starting; one line each. */
  readonly errors: string[]
  readonly warnings: string[]
}

export function checkProperties(properties: Properties): PropertiesReport {
  const errors: string[] = []
  const warnings: string[] = []
  const idle: string[] = []
  for (const [name, value] of Object.entries(properties)) {
    const row = brokerConfigRow(name)
    if (row !== undefined) {
      const fault = configFault(name, row, value)
      if (fault !== null) errors.push(fault)
      else if (row.doc === undefined && value.trim() !== (row.default ?? '')) idle.push(name)
      continue
    }
    const inListener = baseOfListener(name)
    if (inListener !== null) {
      const bounded = actsOfListener(name) ? brokerConfigRow(inListener) : undefined
      const fault = bounded === undefined ? null : configFault(inListener, bounded, value)
      if (fault !== null) errors.push(fault)
      else if (bounded === undefined) idle.push(name)
      continue
    }
    const nearest = nearestName(name, Object.keys(brokerConfigs))
    if (nearest !== undefined) errors.push(`Unknown configuration ${name}: did you mean ${nearest}?`)
    else if (name.startsWith('milena.')) errors.push(`Unknown configuration ${name}`)
    else warnings.push(`Unknown configuration ${name} is ignored`)
  }
  const directories = properties['log.dirs'] ?? properties['log.dir']
  if (directories?.split(',').every((path) => path.trim() === '')) {
    errors.push('log.dirs names no directory: write one, for example log.dirs=./data')
  }
  const cordoned = cordonFault(
    splitList(properties[CORDONED_LOG_DIRS] ?? ''),
    splitList(directories ?? shippedProperties['log.dirs'] ?? ''),
  )
  if (cordoned !== null) errors.push(cordoned)
  const perIp = perIpFault((name) => properties[name])
  if (perIp !== null) errors.push(perIp)
  errors.push(...otherNodes(properties))
  if (idle.includes(AUTHORIZER)) warnings.push(`${AUTHORIZER} has no effect yet: whoever can connect may do everything`)
  if (idle.length > 0) warnings.push(`Not supported yet, without effect: ${idle.join(', ')}`)
  return { errors, warnings }
}

/**
 * What says that this node is one of several. To serve its directory alone would fork the cluster: the metadata log
 * would be led here and there.
 */
function* otherNodes(properties: Properties): Iterable<string> {
  const entries = (name: string) => splitList(properties[name] ?? '').filter((entry) => entry !== '')
  const name = 'process.roles'
  const roles = entries(name)
  if (roles.length === 1) {
    yield `Invalid value ${roles[0]} for configuration ${name}: only broker,controller is supported, both at once`
  }
  const nodeId = Number(properties['node.id'] ?? properties['broker.id'] ?? shippedProperties['node.id'])
  const others = entries('controller.quorum.voters').filter((voter) => Number(voter.split('@')[0]) !== nodeId)
  const alone = 'Milena serves a cluster of one node'
  if (others.length > 0) yield `controller.quorum.voters names ${others.join(',')} beside node ${nodeId}: ${alone}`
  const servers = entries('controller.quorum.bootstrap.servers')
  if (servers.length > 1) yield `controller.quorum.bootstrap.servers names ${servers.length} controllers: ${alone}`
}
