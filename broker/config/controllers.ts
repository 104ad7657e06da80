// Whether this node is its own controller, and if not, where the controllers are.
//
//   controller.quorum.bootstrap.servers=HOST:PORT,…     controller.quorum.voters=ID@HOST:PORT,…

import { splitList } from './config-row.ts'

const ROLES = 'process.roles'
const VOTERS = 'controller.quorum.voters'
const SERVERS = 'controller.quorum.bootstrap.servers'
const ENTRY = /^(?:(\d{1,9})@)?(\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})$/
const MAX_PORT = 65_535

type Texts = Readonly<Record<string, string>>

export interface ControllerEntry {
  readonly nodeId?: number
  readonly host: string
  readonly port: number
}

const entries = (properties: Texts, name: string) => splitList(properties[name] ?? '').filter((entry) => entry !== '')

export function isBrokerOnly(properties: Texts): boolean {
  const roles = entries(properties, ROLES)
  return roles.length > 0 && !roles.includes('controller')
}

/** The bootstrap servers, then the voters. */
export function controllersOf(properties: Texts): ControllerEntry[] {
  return [SERVERS, VOTERS].flatMap((name) => entries(properties, name).flatMap((entry) => parse(name, entry) ?? []))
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
  if (isBrokerOnly(properties)) return yield* brokerOnlyErrors(properties, nodeId)
  const roles = entries(properties, ROLES)
  if (roles.length > 0 && !roles.includes('broker')) {
    yield `Invalid value ${roles.join(',')} for configuration ${ROLES}: use broker,controller or broker`
  }
  // A voter that led its metadata log alone would fork the cluster.
  const advice =
    "Milena's own quorum has one voter; to join other controllers, set process.roles=broker; " +
    'to replace them, see "From KRaft to etcd" in docs/guides/migrate.md'
  const others = entries(properties, VOTERS).filter((voter) => Number(voter.split('@')[0]) !== nodeId)
  if (others.length > 0) yield `${VOTERS} names ${others.join(',')} beside node ${nodeId}: ${advice}`
  const { length } = entries(properties, SERVERS)
  if (length > 1) yield `${SERVERS} names ${length} controllers: ${advice}`
}

function* brokerOnlyErrors(properties: Texts, nodeId: number): Iterable<string> {
  if (entries(properties, SERVERS).length + entries(properties, VOTERS).length === 0) {
    yield `${ROLES}=broker needs the address of a controller: set ${SERVERS}=HOST:PORT`
  }
  for (const name of [SERVERS, VOTERS]) {
    for (const entry of entries(properties, name)) {
      const parsed = parse(name, entry)
      if (parsed === null) yield `${name}: '${entry}' is not ${name === VOTERS ? 'ID@' : ''}HOST:PORT`
      else if (parsed.nodeId === nodeId) yield `node.id ${nodeId} belongs to the controller ${entry}: choose another`
    }
  }
}
