// Up to release 0.8, `milena cluster` could keep its metadata in a separate etcd. This moves that to the voters.

import { moveFromEtcd } from '../broker/assembly/move-from-etcd.ts'
import { ConfigError } from '../broker/assembly/options.ts'
import type { Properties } from '../broker/config/properties.ts'
import type { Host } from '../host/host.ts'
import { findOnPath, findProgram } from '../host/real/etcd-process.ts'
import { retry } from '../host/scheduling/retry.ts'
import { UsageError } from './arguments.ts'
import type { ClusterDirectory } from './cluster-directory.ts'

/** The voters have to start, and a controller that was killed has to lose its lease. */
const LIMIT_MS = 90_000
/** etcd 3.4 takes only URLs with a port, which becomes a part of the socket's name. */
const CLIENT_SOCKET = 'client:0'
const PEER_URL = 'unix://peer:0'

/** `node` has the properties of a node with data, which is starting. Throws UsageError, or the signal's reason. */
export async function moveToVoters(
  host: Host,
  directory: ClusterDirectory,
  node: Properties,
  signal: AbortSignal,
): Promise<void> {
  const failure = (reason: string) =>
    new UsageError(`the metadata in ${directory.etcdPath} cannot move to the voters: ${reason}`)
  // etcd cannot skip a minor version, so data that the etcd on the PATH has written is read with that one.
  const program = await (directory.predatesBundledEtcd() ? findOnPath() : findProgram())
  if ('problem' in program) throw failure(program.problem)
  const local = await host.openLocalEtcd!()
  const sockets = await local.createSocketDirectory(`${directory.path}/etcd-sockets`)
  const flags = {
    name: 'milena',
    'data-dir': directory.etcdPath,
    'listen-client-urls': `unix://${CLIENT_SOCKET}`,
    'advertise-client-urls': `unix://${CLIENT_SOCKET}`,
    'listen-peer-urls': PEER_URL,
    logger: 'zap',
    'log-level': 'warn',
  }
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
  let lastLine = ''
  const etcd = local.start(program, args, sockets.path, (line) => {
    lastLine = line
  })
  const ended = new AbortController()
  void etcd.ended.then((reason) => ended.abort(failure(`etcd ${program.version}: ${reason}: ${lastLine}`)))
  const previous = { 'milena.etcd.endpoints': `unix://${sockets.path}/${CLIENT_SOCKET}` }
  try {
    await retry(
      host,
      {
        firstMs: 250,
        maxMs: 1000,
        deadlineMs: host.clock.monotonic() + LIMIT_MS,
        isRetried: (error) => error instanceof ConfigError,
        signal: AbortSignal.any([signal, ended.signal]),
      },
      () => moveFromEtcd(host, node, previous, async () => {}),
    )
  } catch (error) {
    throw error instanceof ConfigError ? failure(error.message) : error
  } finally {
    etcd.stop()
    await etcd.ended
    sockets.close()
  }
}
