// Checks a node's settings with the code of a start, for `milena serve --check`. It opens no port, takes no lock,
// contacts nothing and writes nothing, so it can run beside the node. It therefore cannot tell whether an address can
// be bound or a peer accepts the node, and it does not see the dynamic settings in the cluster's metadata.

import type { Host } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { refuseOtherNode } from '../../storage/directory/meta-properties.ts'
import { logDirPaths } from '../config/log-dir-path.ts'
import type { Properties } from '../config/properties.ts'
import { checkStart, settleRole } from '../controller/backends/start/check.ts'
import { parseHttpListener } from '../metrics/endpoints/operator-http.ts'
import { refuseUnmounted } from '../replication/log-dirs/known-dirs.ts'
import { checkLogDirs, identityOf } from '../replication/log-dirs/open-log-dirs.ts'
import { NodeTls } from '../security/tls/node-tls.ts'
import { httpsListeners } from '../security/tls/open-tls.ts'
import { openStore } from '../tiering/open-store.ts'
import { readSettings } from './assembly.ts'
import type { CoreLayout } from './cores/layout.ts'
import { ConfigError } from './options.ts'
import { acceptProperties, startError } from './refusals.ts'
import { warnOfIneffectiveSettings } from './setting-warnings.ts'
import { type NodeSetup, setUpNode } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

/** A further core learns this address when core 0 has bound its ports. The check never connects to it. */
const ANY_CONTROLLER = { host: '127.0.0.1', port: 9093 }

/** Rejects as `Broker.start` would. */
export async function checkSettings(host: Host, properties: Properties): Promise<void> {
  acceptProperties(host, properties)
  const shutdownHooks: ShutdownHook[] = []
  try {
    const { node, layout } = await readSettings(host, await settleRole(host, properties), shutdownHooks, {
      isOffline: true,
    })
    const { config } = node
    for (const url of config.get('milena.http.listeners') ?? []) parseHttpListener(url)
    warnOfIneffectiveSettings(node)
    refuseUnmounted(host, config)
    await checkStart(node)
    checkDirectories(node)
    if (config.role.isVoter) await (await import('./voter.ts')).checkVoter(node)
    checkBucket(node)
    for (const name of httpsListeners(config)) await NodeTls.ofHttps(node.hostOf('service'), config, name)
    if (layout !== null) await checkFurtherCore(host, layout, shutdownHooks)
  } catch (error) {
    throw startError(error)
  } finally {
    await shutDown(host, shutdownHooks)
  }
}

function checkDirectories({ host: { disk }, config, nodeId }: NodeSetup): void {
  checkLogDirs(disk, config, null)
  for (const path of logDirPaths(config.get('log.dirs'))) {
    const identity = identityOf(disk, path)
    if (identity !== null) refuseOtherNode(path, identity, nodeId)
  }
}

/** Opening an S3 store reads its CA file and sends nothing. Opening a directory as a store would write to it. */
function checkBucket({ host, config }: NodeSetup): void {
  if (!config.get('remote.log.storage.system.enable')) return
  if (new URL(config.get('milena.remote.url')!).protocol !== 'file:') openStore(host, config)
}

/** A further core needs more than core 0, such as a login. One stands for all: they differ in ports and paths. */
async function checkFurtherCore(host: Host, layout: CoreLayout, shutdownHooks: ShutdownHook[]): Promise<void> {
  const core = layout.further[0]!
  const properties = layout.propertiesOf(core, randomUuid(host.random), ANY_CONTROLLER)
  try {
    await setUpNode(host, properties, shutdownHooks, { isOffline: true })
  } catch (error) {
    const cause = startError(error)
    throw cause instanceof ConfigError ? new ConfigError(`core ${core} cannot start: ${cause.message}`) : cause
  }
}
