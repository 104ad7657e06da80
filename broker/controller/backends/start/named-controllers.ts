// Tells whether the controllers that the settings name are this node. It resolves host names, and connects to nothing,
// so the result does not depend on which node starts first.

import type { Host } from '../../../../host/host.ts'
import { isLoopback, parseAddress } from '../../../../host/ip-address.ts'
import { type Address, NetworkError } from '../../../../host/network.ts'
import { within } from '../../../../host/scheduling/sleep.ts'
import { SERVERS, VOTERS } from '../../../config/controllers.ts'
import { entriesOf } from '../../../config/node-role.ts'
import { isWildcard, ListenerError, parseListeners } from '../../../network/listeners.ts'
import type { NodeContext } from '../backend.ts'
import type { NamedController } from './facts.ts'

const LOOKUP_LIMIT_MS = 5000

type Node = Pick<NodeContext, 'host' | 'config' | 'properties' | 'listeners'>

/** An address of this node, which it binds or only advertises. */
interface OwnAddress extends Address {
  readonly isBound: boolean
}

export async function readNamedControllers(node: Node): Promise<NamedController[]> {
  const { role } = node.config
  const read = async (property: string, entry: string): Promise<NamedController> => {
    const address = parse(property, entry)
    if (address === null) return { property, entry, is: 'unreadable' }
    return { property, entry, is: role.home === 'own log' ? await identify(node, property, address) : 'not compared' }
  }
  const named = [VOTERS, SERVERS].flatMap((name) => entriesOf(node.properties, name).map((one) => read(name, one)))
  return Promise.all(named)
}

/** For one of the bootstrap servers. */
export async function isThisNode(node: Node, address: Address): Promise<boolean> {
  return (await identify(node, SERVERS, address)) === 'this node'
}

/** Takes all that a listener's address may be, such as an empty host or port 0, which single nodes do use here. */
function parse(property: string, entry: string): Address | null {
  const [, id, address] = /^(\d+@)?(?:[\w.-]+:\/\/)?(.*)$/.exec(entry) ?? []
  if ((id !== undefined) !== (property === VOTERS)) return null
  try {
    return parseListeners(property, [`CONTROLLER://${address}`])[0]!
  } catch (error) {
    if (error instanceof ListenerError) return null
    throw error
  }
}

async function identify(node: Node, property: string, { host: name, port }: Address): Promise<NamedController['is']> {
  const { host, config } = node
  // No other node can be reached at port 0.
  if (port === 0) return 'this node'
  // The check of the properties has made sure that a single voter has this node's id.
  const hasOwnId = property === VOTERS && (config.isGiven('node.id') || config.isGiven('broker.id'))
  const isFirstController = config.isGiven('process.roles') && config.nodeId <= 1
  const own = ownAddresses(node, hasOwnId || isFirstController ? port : null).filter((one) => one.port === port)
  if (isAnyHost(name)) return own.length > 0 ? 'this node' : 'another node'
  if (own.some((one) => one.host.toLowerCase() === name.toLowerCase())) return 'this node'

  const addresses = preferIpv4(await lookUp(host, name))
  const ofMachine = host.network.ownAddresses()
  const isLocal = addresses.length > 0 && addresses.every((one) => isLoopback(one) || ofMachine.includes(one))
  // The name of a service may lead to a load balancer in front of this node, or resolve only once the node is ready.
  if (hasOwnId && !isLocal && parseAddress(name) === null) return 'this node'
  if (addresses.length === 0) {
    const isOwnName = own.length > 0 && shortName(name) === shortName(await host.network.ownName())
    return isOwnName ? 'this node' : 'unknown host'
  }
  for (const one of own) {
    const found = isAnyHost(one.host) ? null : await lookUp(host, one.host)
    if (found === null ? isLocal : addresses.every((address) => found.includes(address))) return 'this node'
    // Nodes that share a machine and a port differ in their loopback addresses, or in their other addresses. Kafka's
    // sample file names localhost, and is often left so when the listeners get the machine's address.
    if (one.isBound && isLocal && addresses.every(isLoopback) !== found?.every(isLoopback)) return 'this node'
  }
  return 'another node'
}

/**
 * A single node needs no controller listener, and `--listen` or an embedding program may have replaced the listeners of
 * Kafka's file. `impliedPort` is the port that such a node is taken to have.
 */
function ownAddresses({ config, listeners }: Node, impliedPort: number | null): OwnAddress[] {
  const bound = parseListeners('listeners', config.get('listeners'))
  const advertised = parseListeners('advertised.listeners', config.get('advertised.listeners') ?? [])
  const { listen, advertise } = listeners.clients.find((one) => one.listen.name === listeners.interBroker) ?? {}
  const controllers: Address[] = bound.filter(({ name }) => !listeners.clients.some((one) => one.listen.name === name))
  if (controllers.length === 0 && impliedPort !== null)
    controllers.push({ host: listen?.host ?? '', port: impliedPort })
  // Other listeners may share their advertised host with other nodes, behind a load balancer or a router.
  const forOtherNodes = advertise ? controllers.map(({ port }) => ({ host: advertise.host, port })) : []
  return [
    ...[...bound, ...controllers].map((one) => ({ ...one, isBound: true })),
    ...[...advertised, ...forOtherNodes].filter((one) => one.host !== '').map((one) => ({ ...one, isBound: false })),
  ]
}

/** Empty if the name cannot be resolved. */
async function lookUp({ network, timers }: Host, name: string): Promise<readonly string[]> {
  try {
    return await within(timers, LOOKUP_LIMIT_MS, network.addressesOf(name), [])
  } catch (error) {
    if (error instanceof NetworkError) return []
    throw error
  }
}

/** As a listener does. */
function preferIpv4(addresses: readonly string[]): readonly string[] {
  const ipv4 = addresses.filter((one) => !one.includes(':'))
  return ipv4.length > 0 ? ipv4 : addresses
}

const isAnyHost = (name: string): boolean => name === '' || isWildcard(name)
const shortName = (name: string): string => name.split('.')[0]!.toLowerCase()
