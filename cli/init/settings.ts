// The settings files that `milena init` writes: for a node, and for the administrator.

import { resolve } from 'node:path'
import { SERVERS } from '../../broker/config/controllers.ts'
import { formatAddress } from '../../host/network.ts'
import { escapeValue } from '../../storage/java-properties.ts'
import { profilesText } from '../connection/profile-file.ts'
import {
  boundHost,
  folderOf,
  INSTANCE_PORTS,
  type Plan,
  type PlannedNode,
  pathsOf,
  plannedVoters,
  portsOf,
} from './plan.ts'

export const ADMIN = 'admin'
/** All nodes have this name in their certificates, so that a new node needs no change of `super.users`. */
export const NODE_NAME = 'milena-node'
/** In a node's folder. The systemd unit lets the node write only to STATE. */
export const STATE = 'state'
export const SETTINGS = 'server.properties'
export const CERTIFICATE = 'node.pem'
export const PROFILES = 'admin/profiles.json'
export const PASSWORD = 'admin/password'
/** The entries that hold the administrator's password. */
export const PASSWORD_ENTRIES = [
  'milena.scram.bootstrap.users',
  'milena.service.admin.password',
  'sasl.jaas.config',
  'password',
]
/** Keeps the folder from being empty, so that every way of copying takes it along. */
export const STATE_NOTE = {
  name: `${STATE}/README`,
  text: 'The node writes to this folder. Keep it off the data disks.\n',
}
const MECHANISM = 'SCRAM-SHA-512'

type Port = keyof ReturnType<typeof portsOf>

const LISTENERS = [
  { name: 'CLIENTS', port: 'clients', protocol: 'SASL_SSL' },
  { name: 'NODES', port: 'nodes', protocol: 'SSL' },
  { name: 'CONTROLLER', port: 'controller', protocol: 'SSL' },
] as const

/** A single node has these too, so that it grows by `clusterProperties` alone. */
const CONTROLLER_PROPERTIES = `listener.name.controller.ssl.client.auth=required
controller.listener.names=CONTROLLER
process.roles=broker,controller
`

export const addressOf = (plan: Plan, node: PlannedNode, port: Port, host = node.host): string =>
  formatAddress({ host, port: portsOf(plan, node)[port] })

export const serviceUrl = (plan: Plan): string => `https://${addressOf(plan, plan.nodes[0]!, 'service')}`

const bootstrapOf = (plan: Plan): string => plan.nodes.map((node) => addressOf(plan, node, 'clients')).join()

export const settingsPath = (node: PlannedNode): string => `${folderOf(node)}/${SETTINGS}`

/** By path, all files of the folders that hold no key. */
export function settingsFiles(root: string, plan: Plan, trusted: string, password: string) {
  const files: Record<string, string> = {
    'admin/ca.pem': trusted,
    'admin/client.properties': clientProperties(plan, trusted, password),
    [PROFILES]: adminProfiles(root, plan, password),
  }
  for (const node of plan.nodes) {
    files[settingsPath(node)] = serverProperties(root, plan, node, password)
    files[`${folderOf(node)}/ca.pem`] = trusted
  }
  return files
}

export function serverProperties(root: string, plan: Plan, node: PlannedNode, password: string): string {
  const { file, data } = pathsOf(root, plan, node)
  const bound = (port: Port) => addressOf(plan, node, port, boundHost(node))
  return `# Node ${node.id}, on ${node.host}. Written by milena init; it may be edited.
node.id=${node.id}
${node.zone === null ? '' : `broker.rack=${node.zone}\n`}log.dirs=${escapeValue(data)}

# The node lists its log directories here, and does not start if one of them is empty.
milena.known.dirs.file=${escapeValue(file(`${STATE}/known-dirs`))}

# The ports of dedicated instances. The port of the metrics is not among them.
milena.instances.ports=${INSTANCE_PORTS}

# Clients log in with a password, and nodes with their certificates.
listeners=${LISTENERS.map(({ name, port }) => `${name}://${bound(port)}`)}
advertised.listeners=${LISTENERS.map(({ name, port }) => `${name}://${addressOf(plan, node, port)}`)}
listener.security.protocol.map=${LISTENERS.map(({ name, protocol }) => `${name}:${protocol}`)}
inter.broker.listener.name=NODES
sasl.enabled.mechanisms=${MECHANISM}
listener.name.nodes.ssl.client.auth=required
${CONTROLLER_PROPERTIES}
# A replaced file is in use within five seconds. A certificate from the CA in ca.pem that has the name ${NODE_NAME}
# controls the cluster, so never add a shared CA to it. To use another CA for clients, repeat these lines with the
# prefixes listener.name.clients. and listener.name.service.
ssl.keystore.type=PEM
ssl.keystore.location=${escapeValue(file(CERTIFICATE))}
ssl.truststore.type=PEM
ssl.truststore.location=${escapeValue(file('ca.pem'))}

# Everybody except the administrator and the nodes needs ACLs.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:${ADMIN};User:CN=${NODE_NAME}
milena.audit.enable=true

# The master key encrypts stored secrets, and the topics that have milena.encryption.enable=true.
milena.encryption.key.file=${escapeValue(file('master.key'))}

# The REST API and the console.
milena.service.listeners=https://${bound('service')}

# Health checks and metrics. This port has no login, so keep it on a private network.
milena.http.listeners=http://${bound('metrics')}

# The administrator. These two lines may be deleted once the console has accepted a login.
milena.scram.bootstrap.users=${MECHANISM}=[name=${ADMIN},password=${password}]
milena.service.admin.password=${password}
${plan.nodes.length === 1 ? '' : clusterProperties(plan)}`
}

/** What a node of a cluster has beyond a single node. */
function clusterProperties(plan: Plan): string {
  return `
# The voters keep the metadata. A node asks them at its start, so a change of this list needs no restart.
${SERVERS}=${plannedVoters(plan).map((voter) => addressOf(plan, voter, 'controller'))}

# The loss of one node loses no acknowledged record, and writes go on.
default.replication.factor=3
min.insync.replicas=2
milena.auto.balance.enable=true
`
}

/** The rendered `text` as it was before nodes had a controller listener. */
export const withoutController = (text: string): string =>
  text
    .replace(CONTROLLER_PROPERTIES, '')
    .replace(/,CONTROLLER:.*/g, '')
    .replace(new RegExp(`^${SERVERS}=.*`, 'm'), '')

/** The authority's certificate is inside, so that the file works wherever it is copied. */
function clientProperties(plan: Plan, authority: string, password: string): string {
  return `# The administrator's login, for Kafka's tools and for --command-config.
bootstrap.servers=${bootstrapOf(plan)}
security.protocol=SASL_SSL
sasl.mechanism=${MECHANISM}
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="${ADMIN}" password="${password}";
ssl.truststore.type=PEM
ssl.truststore.certificates=${authority.trim().replaceAll('\n', '\\n\\\n  ')}
`
}

function adminProfiles(root: string, plan: Plan, password: string): string {
  const login = { ca: resolve(root, 'admin/ca.pem'), mechanism: MECHANISM, user: ADMIN, password }
  const profile = { bootstrap: bootstrapOf(plan), service: serviceUrl(plan), ...login }
  return profilesText({ current: ADMIN, byName: new Map([[ADMIN, profile]]) })
}
