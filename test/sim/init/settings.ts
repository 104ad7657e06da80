// The properties and key files that `milena init` gives a node, for a simulated machine.

import { SERVERS } from '../../../broker/config/controllers.ts'
import { type Plan, pathsOf, portsOf } from '../../../cli/init/plan.ts'
import { NODE_NAME, serverProperties, withoutController } from '../../../cli/init/settings.ts'
import { parseProperties } from '../../../storage/java-properties.ts'
import { ADMIN_PASSWORD } from '../../clients/dms/session.ts'
import { Authority } from '../../harness/certificates.ts'
import { masterKey } from '../../harness/nodes.ts'

export const MASTER_KEY = masterKey(1)
/** Making keys costs more than a short run, so all runs share them. The simulated TLS puts none of them on the wire. */
export const authority = new Authority()
const certificates = new Map<string, string>()

const CONTROLLER_PORT = 9094

/** No line of a node's properties that is used here depends on the other nodes, as long as there are some. */
function planOf(id: number, host: string) {
  const node = { id, host, zone: null, isVoter: true }
  const plan: Plan = { data: '/data', nodes: [node, { ...node, id: 0, host: 'other' }] }
  return { plan, node }
}

const example = planOf(1, 'node1')
export const PORTS = portsOf(example.plan, example.node)

/** The model of etcd has no TLS, so the caller says where the metadata is. */
export function initProperties(id: number, machine: string): Record<string, string> {
  const { plan, node } = planOf(id, machine)
  return {
    ...parseProperties(withoutController(serverProperties('/', plan, node, ADMIN_PASSWORD))),
    // At the default cost, the administrator's hash takes more CPU time than the rest of a run.
    'milena.service.password.cost': '1',
  }
}

/** `milena init` always uses etcd. Without it, the controller gets a listener like that of the nodes. */
export function controllerProperties(init: Record<string, string>, controller: string, isController: boolean) {
  const address = `${controller}:${CONTROLLER_PORT}`
  return {
    'listener.security.protocol.map': `${init['listener.security.protocol.map']},CONTROLLER:SSL`,
    'listener.name.controller.ssl.client.auth': 'required',
    'controller.listener.names': 'CONTROLLER',
    ...(isController
      ? { listeners: `${init['listeners']},CONTROLLER://${address}` }
      : { 'controller.quorum.bootstrap.servers': address }),
  }
}

/** All properties of a voter, as `milena init` writes them. `voters` are the machines of the first ones. */
export function voterProperties(id: number, machine: string, voters: readonly string[]): Record<string, string> {
  const { plan, node } = planOf(id, machine)
  const all = parseProperties(serverProperties('/', plan, node, ADMIN_PASSWORD))
  return { ...all, [SERVERS]: voters.map((host) => `${host}:${PORTS.controller}`).join() }
}

/** The contents of the files that the properties name, by path. */
export function keyFiles(id: number, machine: string): Record<string, string> {
  if (!certificates.has(machine)) {
    const { key, chain } = authority.issue(`CN=${NODE_NAME}`, { hosts: [machine] })
    certificates.set(machine, key + chain)
  }
  const { plan, node } = planOf(id, machine)
  const { file } = pathsOf('/', plan, node)
  return {
    [file('node.pem')]: certificates.get(machine)!,
    [file('ca.pem')]: authority.certificate,
    [file('master.key')]: MASTER_KEY,
  }
}
