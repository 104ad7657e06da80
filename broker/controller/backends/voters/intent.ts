// What a controller's settings, and the format of its directory, say about the cluster that it may begin.

import { type ControllerEntry, controllersOf, type VoterEntry, votersOf } from '../../../config/controllers.ts'
import type { QuorumVoters } from '../../log/quorum.ts'
import type { NodeContext } from '../backend.ts'
import { MoveMarker, REPORTED } from '../move/move-marker.ts'
import { hasMetadata } from '../start/directories.ts'
import { readFormat } from '../start/format.ts'
import { isThisNode } from '../start/named-controllers.ts'
import type { Intent } from './rule.ts'

export interface Beginning {
  /** Those of controller.quorum.voters, if it names several. */
  readonly namedVoters: readonly VoterEntry[]
  /** The first voters, as Kafka's storage tool or the log of a quorum that moves from Kafka names them. */
  readonly formattedIds: readonly number[] | null
  /** Whom the node asks first. */
  readonly addresses: readonly ControllerEntry[]
  /** The settings have one address, which can lead to no other node. */
  readonly mayBeAlone: boolean
}

type Node = Pick<NodeContext, 'host' | 'config' | 'properties' | 'listeners'>

export async function readBeginning(node: Node): Promise<Beginning> {
  const { config, properties } = node
  const listed = votersOf(properties)
  const addresses = controllersOf(properties)
  const mayBeAlone = addresses.length === 1 && (await isThisNode(node, addresses[0]!))
  if (listed.length > 1) return { namedVoters: listed, formattedIds: null, addresses, mayBeAlone }
  const written = await readWrittenVoters(node)
  if (written === null) return { namedVoters: [], formattedIds: null, addresses, mayBeAlone }
  const [listener] = config.get('controller.listener.names') ?? []
  const formatted = written.voters.map(({ voterId, endpoints }) => {
    const { host, port } = endpoints.find(({ name }) => name === listener?.toUpperCase()) ?? endpoints[0]!
    return { nodeId: voterId, host, port }
  })
  const formattedIds = formatted.map(({ nodeId }) => nodeId).sort((left, right) => left - right)
  return { namedVoters: [], formattedIds, addresses: [...addresses, ...formatted], mayBeAlone }
}

/**
 * A format says nothing once the directory has been used, because the voters may have changed since. A quorum that
 * moves from Kafka keeps the voters of its log, which its bootstrap servers need not name.
 */
async function readWrittenVoters({ host: { disk }, config }: Node): Promise<QuorumVoters | null> {
  if (!hasMetadata(disk, config)) return readFormat(disk, config.metadataDirPath)
  const { isPending, logPath } = new MoveMarker(disk, config)
  if (!isPending || disk.exists(`${logPath}/${REPORTED}`)) return null
  return (await import('../../log/stored-log.ts')).readStoredLog(disk, logPath)?.recordedVoters ?? null
}

/** `namedIds` are those of the nodes at all `addresses`, or none while any of these is silent. */
export function intentOf({ namedVoters, formattedIds }: Beginning, namedIds: readonly number[]): Intent {
  if (namedVoters.length > 0) return { source: 'voters', initialVoterIds: namedVoters.map(({ nodeId }) => nodeId) }
  return formattedIds === null
    ? { source: 'addresses', initialVoterIds: namedIds }
    : { source: 'format', initialVoterIds: formattedIds }
}
