// The first voters of a dynamic quorum, which Bitnami's variable or `kafka-storage format` names. The start writes them
// into new directories (format.ts), because only then is it known where those are.

import { SERVERS, VOTERS } from '../../broker/config/controllers.ts'
import { printable } from '../../broker/config/properties.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { ContainerFiles } from './container-files.ts'
import type { FirstVoter, FirstVoters, Settings } from './settings.ts'

const VARIABLE = 'KAFKA_INITIAL_CONTROLLERS'
/** bin/milena-set-up writes the cluster id on the first line, and the option or the list of voters on the second. */
const SAVED = '/etc/confluent/docker/first-voters'
const ENTRY = /^(\d{1,9})@(\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5}):([\w-]{22})(?:==)?$/

/** null if nothing names them, or if the node has no use for them. */
export function readFirstVoters(settings: Settings, files: ContainerFiles): FirstVoters | null {
  const listed = settings.take(VARIABLE)
  const [clusterId, saved] = files.exists(SAVED) ? files.readText(SAVED).split('\n') : []
  const [source, text] = saved === undefined ? [VARIABLE, listed] : ['kafka-storage format', saved]
  if (text === undefined || settings.role.isBrokerOnly) return null
  const entries = text.startsWith('--') ? [] : (text.match(/[^,\s]+/g) ?? [])
  const staticCount = settings.list(VOTERS).length
  // The broker refuses to be the only static voter if its format names other nodes.
  if (staticCount > 1 || (staticCount === 1 && entries.every((entry) => entry.startsWith(`${settings.nodeId}@`)))) {
    settings.info(`the first voters of ${source} are ignored, because ${VOTERS} is set`)
    return null
  }
  const voters = text === '--standalone' ? 'standalone' : parseVoters(source, entries)
  return { source, voters, clusterId: clusterId || null }
}

function parseVoters(source: string, entries: readonly string[]): FirstVoter[] {
  const voters = entries.map((entry) => {
    const [, id, host = '', port, directory = ''] = ENTRY.exec(entry) ?? []
    if (id === undefined || Number(port) < 1 || Number(port) > 65_535) {
      const form = 'ID@HOST:PORT:DIRECTORY, whose last part is from kafka-storage random-uuid'
      throw new UsageError(`${source}: '${printable(entry)}' is not ${form}`)
    }
    // Like Kafka, this drops the bits of the last character that 16 bytes do not need.
    const directoryId = Buffer.from(directory, 'base64url').toString('base64url')
    return { nodeId: Number(id), host: host.replace(/^\[|\]$/g, ''), port: Number(port), directoryId }
  })
  const repeated = voters.find(({ nodeId }, at) => voters.findIndex((one) => one.nodeId === nodeId) < at)
  if (repeated !== undefined) throw new UsageError(`${source} names node ${repeated.nodeId} twice`)
  return voters
}

/**
 * Whether the node needs the listener and the memory of a voter. With a single bootstrap server, only the broker can
 * tell that for certain, once it has its listeners (broker/controller/backends/start/new-node-cases.ts).
 */
export function mayBeVoter(settings: Settings): boolean {
  const { role, firstVoters, nodeId } = settings
  const [server] = settings.list(SERVERS)
  if (role.home !== 'own log') return role.isVoter
  const isController = settings.list('process.roles').includes('controller')
  if (!isController || server === undefined || settings.list(VOTERS).length > 0) return false
  const voters = firstVoters?.voters ?? 'standalone'
  if (voters !== 'standalone' && voters.map((one) => one.nodeId).join() !== String(nodeId)) return true
  const hostOf = (address: string) => address.replace(/^.*:\/\/|:\d*$/g, '')
  const listeners = [...settings.list('listeners'), ...settings.list('advertised.listeners')]
  const ownHosts = ['localhost', '127.0.0.1', settings.variable('HOSTNAME'), ...listeners.map(hostOf)]
  const hasOwnListeners = settings.has('listeners') && !Object.hasOwn(settings.added, 'listeners')
  // The broker takes the first node's bootstrap server for its own if it has no controller listener.
  return !ownHosts.includes(hostOf(server)) && (nodeId > 1 || hasOwnListeners)
}
