// Where the controllers are.
//
//   controller.quorum.bootstrap.servers=HOST:PORT,…     controller.quorum.voters=ID@HOST:PORT,…

import { entriesOf, roleOf } from './node-role.ts'

const ROLES = 'process.roles'
export const VOTERS = 'controller.quorum.voters'
export const SERVERS = 'controller.quorum.bootstrap.servers'
/** As in Kafka, a listener's name before the host is ignored. */
const ENTRY = /^(?:(\d{1,9})@)?(?:[\w.-]+:\/\/)?(\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})$/
const MAX_PORT = 65_535
export const MAX_VOTERS = 15

type Texts = Readonly<Record<string, string>>

export interface ControllerEntry {
  readonly nodeId?: number
  readonly host: string
  readonly port: number
}

export type VoterEntry = Required<ControllerEntry>

/** In the order of their ids. */
export function votersOf(properties: Texts): VoterEntry[] {
  const voters = controllersOf(properties).flatMap(({ nodeId, ...address }) =>
    nodeId === undefined ? [] : { nodeId, ...address },
  )
  return voters.sort((left, right) => left.nodeId - right.nodeId)
}

/** The bootstrap servers, then the voters. */
export function controllersOf(properties: Texts): ControllerEntry[] {
  return [SERVERS, VOTERS].flatMap((name) => entriesOf(properties, name).flatMap((entry) => parse(name, entry) ?? []))
}

function parse(name: string, entry: string): ControllerEntry | null {
  const [, id, host, port] = ENTRY.exec(entry) ?? []
  if (host === undefined || Number(port) < 1 || Number(port) > MAX_PORT) return null
  if ((id !== undefined) !== (name === VOTERS)) return null
  const address = { host: host.replace(/^\[|\]$/g, ''), port: Number(port) }
  return id === undefined ? address : { ...address, nodeId: Number(id) }
}

/** One line for each reason why the roles and the controllers' addresses do not fit together. */
export function* roleErrors(properties: Texts, nodeId: number): Iterable<string> {
  if (roleOf(properties).isBrokerOnly) return yield* brokerOnlyErrors(properties, nodeId)
  const voters = entriesOf(properties, VOTERS)
  // Beside several voters, a controller that is none of them observes.
  if (voters.length === 1 && Number(voters[0]!.split('@')[0]) !== nodeId) {
    const advice = `correct node.id, or set ${ROLES}=broker if this node is to join that controller`
    yield `${VOTERS} names ${voters.join(',')}, but not node ${nodeId}, which is a controller: ${advice}`
  }
  const { length } = entriesOf(properties, SERVERS)
  // A voter that led its metadata log alone would fork the cluster.
  if (length > 1 && voters.length === 1) {
    yield `${SERVERS} names ${length} controllers, but ${VOTERS} only one: remove the latter, or name them all in it`
  }
  if (length > 1 && voters.length === 0 && properties[ROLES] === undefined) {
    const advice = `set ${ROLES}=broker,controller to be one of them, or ${ROLES}=broker to join them as a broker`
    yield `${SERVERS} names ${length} controllers, but this node has no role: ${advice}`
  }
  if (voters.length <= 1) return
  for (const entry of voters) if (parse(VOTERS, entry) === null) yield `${VOTERS}: '${entry}' is not ID@HOST:PORT`
  const repeated = votersOf(properties).find((one, at, all) => one.nodeId === all[at + 1]?.nodeId)
  if (repeated !== undefined) yield `${VOTERS} names node ${repeated.nodeId} twice`
  if (voters.length > MAX_VOTERS) yield `${VOTERS} names ${voters.length} voters; the limit is ${MAX_VOTERS}`
}

function* brokerOnlyErrors(properties: Texts, nodeId: number): Iterable<string> {
  if (entriesOf(properties, SERVERS).length + entriesOf(properties, VOTERS).length === 0) {
    yield `${ROLES}=broker needs the address of a controller: set ${SERVERS}=HOST:PORT`
  }
  for (const name of [SERVERS, VOTERS]) {
    for (const entry of entriesOf(properties, name)) {
      const parsed = parse(name, entry)
      if (parsed === null) yield `${name}: '${entry}' is not ${name === VOTERS ? 'ID@' : ''}HOST:PORT`
      else if (parsed.nodeId === nodeId) yield `node.id ${nodeId} belongs to the controller ${entry}: choose another`
    }
  }
}
