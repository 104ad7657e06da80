// How the etcd backend reaches the members that voters run.

import { type Connection, formatAddress, NetworkError } from '../../../../host/network.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import { makeDurably } from '../../../../storage/durability/sync-files.ts'
import { type ControllerEntry, controllersOf, type VoterEntry, votersOf } from '../../../config/controllers.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { instancesRoot } from '../../../config/instance-dirs.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { OutageLog } from '../../../metadata/outage-log.ts'
import type { NodeContext } from '../backend.ts'
import type { Founding } from './rule.ts'
import { Tunnels } from './tunnels.ts'
import { NO_VOTER, VoterClient } from './voter-client.ts'

const RETRY_MS = 100

export interface VoterAccess {
  /** At the addresses by which this node knows them. */
  readonly voters: readonly VoterEntry[]
  readonly founding: Founding
  /** One for each voter. The first is asked first. */
  readonly endpoints: readonly EtcdEndpoint[]
}

export const voterName = (voter: ControllerEntry): string =>
  `${voter.nodeId === undefined ? 'the controller' : `voter ${voter.nodeId}`} at ${formatAddress(voter)}`

export function endpointOf(voter: VoterEntry, connect: () => Promise<Connection>): EtcdEndpoint {
  const { nodeId: voterId, host, port } = voter
  return { url: `${voterId}@${formatAddress(voter)}`, voterId, host, port, isTls: false, connect }
}

/**
 * For a process that runs no member: asks the controllers in the settings for their quorum, and takes the first
 * response. Rejects with NetworkError, whose code is NO_VOTER if one of them is no voter.
 */
export async function findVoters(node: NodeContext): Promise<VoterAccess> {
  const asked = controllersOf(node.properties).map((entry) => ({ entry, client: new VoterClient(node, entry) }))
  const ask = async ({ entry, client }: (typeof asked)[number]) => {
    const { nodeId, voters, foundings, beginsRestore } = await client.describe(entry.nodeId)
    const [founding] = foundings
    if (founding === undefined) throw new NetworkError('early', 'it waits for the other voters')
    if (beginsRestore) throw new NetworkError('early', 'it is about to restore the cluster')
    const known = [{ ...entry, nodeId }, ...votersOf(node.properties)]
    return { founding, voters: voters.map((told) => known.find((one) => one.nodeId === told.nodeId) ?? told) }
  }
  try {
    const { founding, voters } = await Promise.any(asked.map(ask))
    const endpoints = voters.map((voter) => {
      const client = new VoterClient(node, voter)
      node.shutdownHooks.push(() => client.close())
      return endpointOf(voter, () => client.openTunnel(voter.nodeId, founding.id, false))
    })
    return { voters, founding, endpoints }
  } catch (error) {
    if (!(error instanceof AggregateError) || !error.errors.every((one) => one instanceof NetworkError)) throw error
    const reasons = error.errors.map(({ message }, index) => `${voterName(asked[index]!.entry)}: ${message}`)
    const isNoVoter = error.errors.some(({ code }) => code === NO_VOTER)
    throw new NetworkError(isNoVoter ? NO_VOTER : 'unreachable', reasons.join('; '))
  } finally {
    for (const { client } of asked) client.close()
  }
}

/** Repeats `findVoters` for ever. Resolves to null if a controller is no voter, unless only voters will do. */
export function waitForVoters(node: NodeContext, needsVoters: boolean): Promise<VoterAccess | null> {
  const host = node.hostOf('metadata')
  const outage = new OutageLog(host, { failing: 'waiting for the voters', recovered: 'a voter was reached' })
  const ending = new AbortController()
  node.shutdownHooks.push(() => ending.abort())
  const ask = async (): Promise<VoterAccess | null> => {
    for (; ; await sleep(host.timers, RETRY_MS, ending.signal)) {
      try {
        const found = await findVoters(node)
        outage.succeeded()
        return found
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
        if (error.code === NO_VOTER && !needsVoters) return null
        outage.failed(error.message)
      }
    }
  }
  return node.startup.wait('the voters', () => outage.problem, ask())
}

/**
 * The brokers of dedicated instances keep their metadata in the same etcd, and get no login of the node. So they use
 * sockets that lead to the voters. The function opens those once, and returns them as milena.etcd.endpoints.
 */
export function shareVoters(
  { host, config, shutdownHooks }: NodeContext,
  { endpoints }: VoterAccess,
): () => Promise<string> {
  const closing: (() => void)[] = []
  shutdownHooks.push(() => {
    for (const close of closing) close()
  })
  const open = async (): Promise<string> => {
    const root = instancesRoot(config, logDirPaths(config.get('log.dirs'))[0]!)
    if (!host.disk.exists(root)) makeDurably(host, root)
    const sockets = await (await host.openLocalEtcd!()).createSocketDirectory(`${root}/sockets`)
    const tunnels = new Tunnels(host)
    closing.push(
      () => sockets.close(),
      () => tunnels.close(),
    )
    for (const { voterId, connect } of endpoints) {
      await sockets.listen(`voter-${voterId}`, (local) => tunnels.forward(local, connect!()))
    }
    return endpoints.map(({ voterId }) => `unix://${sockets.path}/voter-${voterId}`).join()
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
