// The listeners of a node with their security protocols, read from its configuration once, at the start.

import type { BrokerConfig } from '../config/broker-config.ts'
import { votersOf } from '../config/controllers.ts'
import {
  controllerProtocolOf,
  ListenerError,
  type ListenerPlan,
  parsePairs,
  planControllerOnly,
  planListeners,
} from './listeners.ts'
import type { SecurityProtocol } from './security-protocol.ts'

export interface ListenerSetup extends ListenerPlan {
  /** The listener at which this broker reaches other brokers. */
  readonly interBroker: string
  /** The listener at which this broker reaches remote controllers or the other voters; otherwise null. */
  readonly toControllers: string | null
  /** By name: the listeners that this node opens, and `toControllers`. */
  readonly protocols: ReadonlyMap<string, SecurityProtocol>
}

/** Throws ListenerError. */
export function readListeners(config: BrokerConfig, isBrokerOnly: boolean): ListenerSetup {
  const controllerNames = (config.get('controller.listener.names') ?? []).map((name) => name.toUpperCase())
  const map = parsePairs(config.get('listener.security.protocol.map').toUpperCase())
  const properties = Object.fromEntries(config.staticValues)
  const given = [config.get('listeners'), config.get('advertised.listeners') ?? [], controllerNames, map] as const
  const plan = config.role.isControllerOnly
    ? planControllerOnly(...given, config.isGiven('listener.security.protocol.map'))
    : planListeners(...given)
  const [controller] = plan.controllers
  if (controller === undefined && (config.role.isVoter || config.role.isControllerOnly)) {
    const port = votersOf(properties).find(({ nodeId }) => nodeId === config.nodeId)?.port ?? 9093
    const missing = `${controllerNames[0] ?? 'CONTROLLER'}://HOST:${port}`
    throw new ListenerError(
      `listeners lacks the controller listener, at which the other nodes reach this one: add ${missing}`,
    )
  }
  const opened = [...plan.clients, ...plan.controllers]
  const protocols = new Map(opened.map(({ listen, protocol }) => [listen.name, protocol]))
  const setup = { ...plan, interBroker: interBrokerListener(config, plan), toControllers: null, protocols }
  if (config.role.isVoter) return { ...setup, toControllers: controller!.listen.name }
  if (!isBrokerOnly) return setup
  if (controller !== undefined) {
    const { name } = controller.listen
    throw new ListenerError(`listeners has the controller listener ${name}, but this node is only a broker: remove it`)
  }
  const [toControllers = 'CONTROLLER'] = controllerNames
  protocols.set(toControllers, controllerProtocolOf(toControllers, map, [...protocols.values()]))
  return { ...setup, toControllers }
}

/** As in Kafka; but a broker whose listeners all have other names, as a single node's may, uses its first. */
function interBrokerListener(config: BrokerConfig, { clients }: ListenerPlan): string {
  const names = clients.flatMap(({ advertise }) => advertise?.name ?? [])
  const named = config.get('inter.broker.listener.name')?.toUpperCase()
  const wanted = named ?? config.get('security.inter.broker.protocol').toUpperCase()
  if (names.includes(wanted) || clients.length === 0) return wanted
  // Another listener could be less secure than the one that was asked for.
  const isSecurityAskedFor = named === undefined ? wanted !== 'PLAINTEXT' : clients.some(isSecured)
  if (!isSecurityAskedFor) return named ?? names[0]!
  const property = named === undefined ? 'security.inter.broker.protocol' : 'inter.broker.listener.name'
  throw new ListenerError(`${property} is ${wanted}, which is none of the advertised listeners: ${names.join(', ')}`)
}

const isSecured = ({ protocol }: { protocol: SecurityProtocol }): boolean => protocol !== 'PLAINTEXT'
