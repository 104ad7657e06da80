// The steps of a start that concern cores. A node with one core looks for one directory, and loads nothing.

import type { Host } from '../../../host/host.ts'
import { BROKER, type LocalClient } from '../../api/local-client/local-client.ts'
import type { Services } from '../../api/services.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import { CORES_DIRECTORY } from '../../config/cores.ts'
import { logDirPaths } from '../../config/log-dir-path.ts'
import type { Properties } from '../../config/properties.ts'
import type { ControlPlane } from '../../controller/backends/control-plane.ts'
import { exists } from '../../controller/backends/marker.ts'
import type { BoundPorts } from '../control.ts'
import type { NodeSetup } from '../setup.ts'
import type { Cores } from './cores.ts'
import type { CoreLayout } from './layout.ts'

/** null if this broker has no further cores, neither wanted nor on its disk. */
export async function planCores(host: Host, properties: Properties): Promise<CoreLayout | null> {
  const config = new BrokerConfig(properties)
  const hasDirectory = logDirPaths(config.get('log.dirs')).some((path) =>
    exists(host.disk, `${path}/${CORES_DIRECTORY}`),
  )
  if (config.get('milena.cores') === '1' && !hasDirectory) return null
  const layout = new (await import('./layout.ts')).CoreLayout(host, properties)
  return layout.further.length === 0 ? null : layout
}

/** Further cores stop after the REST API, which uses them, and before this broker, which may be their controller. */
export async function prepareCores(
  node: NodeSetup,
  layout: CoreLayout,
  { controllerListener, advertised }: BoundPorts,
  control: ControlPlane,
  { services, localClient }: { services: Services; localClient: LocalClient },
): Promise<Cores> {
  const controller =
    controllerListener ?? advertised.find(({ name }) => name === node.listeners.interBroker) ?? advertised[0]!
  const loaded = await import('./cores.ts')
  const cores = new loaded.Cores({ node, layout, control, services, client: localClient.as(BROKER), controller })
  node.shutdownHooks.push(() => cores.stop())
  return cores
}
