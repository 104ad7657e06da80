// The brokers of dedicated instances keep their metadata in the voters' etcd too, and get no login of the node. So they
// use sockets that lead to the voters. They learn those only at their start, so the sockets stay when voters change,
// and each leads to whichever voter then has its place in the list.

import { makeDurably } from '../../../../storage/durability/sync-files.ts'
import { instancesRoot } from '../../../config/instance-dirs.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import type { NodeContext } from '../backend.ts'
import type { VoterAccess } from './access.ts'
import { Tunnels } from './tunnels.ts'

/** A quorum that begins with one voter may grow, and its instances must then survive the loss of a voter too. */
const MIN_SOCKETS = 3

/** The function opens the sockets once, and returns them as milena.etcd.endpoints. */
export function shareVoters({ host, config, shutdownHooks }: NodeContext, access: VoterAccess): () => Promise<string> {
  const closing: (() => void)[] = []
  shutdownHooks.push(() => {
    for (const close of closing) close()
  })
  const connect = (place: number) => {
    const endpoints = access.endpoints()
    return endpoints[place % endpoints.length]!.connect!()
  }
  const open = async (): Promise<string> => {
    const root = instancesRoot(config, logDirPaths(config.get('log.dirs'))[0]!)
    if (!host.disk.exists(root)) makeDurably(host, root)
    const sockets = await (await host.openLocalEtcd!()).createSocketDirectory(`${root}/sockets`)
    const tunnels = new Tunnels(host)
    closing.push(
      () => sockets.close(),
      () => tunnels.close(),
    )
    const names = Array.from({ length: Math.max(MIN_SOCKETS, access.voters.length) }, (_, place) => `voter-${place}`)
    for (const [place, name] of names.entries()) {
      await sockets.listen(name, (local) => tunnels.forward(local, connect(place)))
    }
    return names.map((name) => `unix://${sockets.path}/${name}`).join()
  }
  let opened: Promise<string> | null = null
  return () => {
    opened ??= open().catch((error: unknown) => {
      opened = null
      throw error
    })
    return opened
  }
}
