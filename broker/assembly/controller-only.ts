// The last step in the start of a node with process.roles=controller. It never registers, so no client sees it.

import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { OperatorHttp } from '../metrics/endpoints/operator-http.ts'
import { controllerOnlyFamilies } from '../metrics/families.ts'
import type { BoundPorts } from './control.ts'
import { warnOfIneffectiveSettings } from './setting-warnings.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

export async function serveAsController(
  node: NodeSetup,
  { clusterId, directories }: LogStorage,
  { clients, controllerListeners }: BoundPorts,
  control: ControlPlane,
  http: OperatorHttp,
) {
  const { host, nodeId, certificates, shutdownHooks } = node
  const { metadata, etcd, channel, activeController, failure } = control
  await clients.close()
  await control.recordOwnLog()
  warnOfIneffectiveSettings({ ...node, host: node.hostOf('controller') })
  const reasons = () => [metadata.haltReason ?? channel.fault ?? etcd?.problem() ?? metadata.problem ?? []].flat()
  const sources = { host, nodeId, certificates, metadata, controller: channel, activeController }
  const checkVoters = etcd?.checkVoters ?? (async () => [])
  http.serveController(reasons, () => controllerOnlyFamilies(sources), { nodeId, checkVoters })
  shutdownHooks.push(() => http.stopping())
  const logDirs = directories.map(({ path }) => path)
  return {
    clusterId,
    nodeId,
    listeners: controllerListeners,
    serviceUrls: [],
    registryUrls: [],
    logDirs,
    failure,
  }
}
