// What a controller's settings, and the format of its directory, say about the cluster that it may begin.

import { type ControllerEntry, controllersOf, type VoterEntry, votersOf } from '../../../config/controllers.ts'
import { readBootstrap } from '../../bootstrap-file.ts'
import { readVoters } from '../../voters.ts'
import type { NodeContext } from '../backend.ts'
import { hasMetadata } from '../start/directories.ts'
import { isThisNode } from '../start/named-controllers.ts'
import type { Intent } from './rule.ts'

export interface Beginning {
  /** Those of controller.quorum.voters, if it names several. */
  readonly staticVoters: readonly VoterEntry[]
  /** The first voters that Kafka's storage tool has written. null unless it has formatted an unused directory. */
  readonly formattedIds: readonly number[] | null
  /** Whom the node asks first. */
  readonly addresses: readonly ControllerEntry[]
  /** The settings have one address, which can lead to no other node. */
  readonly mayBeAlone: boolean
}

type Node = Pick<NodeContext, 'host' | 'config' | 'properties' | 'listeners'>

/** A format says nothing once the directory has been used, because the voters may have changed since. */
export async function readBeginning(node: Node): Promise<Beginning> {
  const { config, properties } = node
  const { disk } = node.host
  const listed = votersOf(properties)
  const addresses = controllersOf(properties)
  const mayBeAlone = addresses.length === 1 && (await isThisNode(node, addresses[0]!))
  if (listed.length > 1) return { staticVoters: listed, formattedIds: null, addresses, mayBeAlone }
  const bootstrap = hasMetadata(disk, config) ? null : readBootstrap(disk, config.metadataDirPath)
  if (bootstrap === null) return { staticVoters: [], formattedIds: null, addresses, mayBeAlone }
  const [listener] = config.get('controller.listener.names') ?? []
  const formatted = (readVoters([bootstrap])?.voters ?? []).map(({ voterId, endpoints }) => {
    const { host, port } = endpoints.find(({ name }) => name === listener?.toUpperCase()) ?? endpoints[0]!
    return { nodeId: voterId, host, port }
  })
  const formattedIds = formatted.map(({ nodeId }) => nodeId).sort((left, right) => left - right)
  return { staticVoters: [], formattedIds, addresses: [...addresses, ...formatted], mayBeAlone }
}

/** `namedIds` are those of the nodes at all `addresses`, or none while any of these is silent. */
export function intentOf({ staticVoters, formattedIds }: Beginning, namedIds: readonly number[]): Intent {
  if (staticVoters.length > 0) return { source: 'voters', founderIds: staticVoters.map(({ nodeId }) => nodeId) }
  return formattedIds === null
    ? { source: 'addresses', founderIds: namedIds }
    : { source: 'format', founderIds: formattedIds }
}
