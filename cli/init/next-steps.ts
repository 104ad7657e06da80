// What `milena init` tells the operator to do with the files that it has written.

import { join, resolve } from 'node:path'
import { shellWord } from '../output/escape.ts'
import { certificatesOf, type Folder, GROWTH, type Outcome, PASSWORD, PROFILES, UPGRADE } from './directory.ts'
import { etcdMembers, folderOf, hasEtcdAuthority, INSTANCE_PORTS, type Plan, pathsOf, portsOf } from './plan.ts'
import { ADMIN, ETCD_AUTHORITY, ETCD_CLIENT, serviceUrl } from './settings.ts'

/** A sentence, and then the lines that are indented below it. */
export type Step = readonly string[]

const UPGRADE_GUIDE = '"Upgrading the files of milena init" in docs/guides/backup-and-upgrade.md'
const OWNERS = { node: 'milena', etcd: 'etcd' }
const START = {
  node: { command: 'milena serve --config', file: 'server.properties' },
  etcd: { command: 'etcd --config-file', file: 'etcd.yaml' },
}

export function afterCreating(root: string, outcome: Outcome): Step[] {
  const { plan } = outcome
  const { clients, service } = portsOf(plan, plan.nodes[0]!)
  const firewall =
    `Open only the ports ${clients} and ${service} to clients, and ${INSTANCE_PORTS} for dedicated instances. ` +
    'The port of the metrics has no login.'
  return [
    ...starting(root, outcome),
    ...(plan.data === null ? [] : [[firewall]]),
    [
      'Review the result:',
      `export MILENA_PROFILES_FILE=${shellWord(resolve(root, PROFILES))}`,
      'milena doctor --production',
    ],
    [`Log in at ${serviceUrl(plan)} as ${ADMIN}, with the password in ${join(root, PASSWORD)}.`],
    [`Back up ${root}, and keep it secret. Without its master key, encrypted data cannot be read.`],
  ]
}

export function afterAdding(root: string, outcome: Outcome): Step[] {
  const first = outcome.plan.nodes[0]!
  const growth = [
    `Append ${join(root, folderOf('node', first), GROWTH)} to the server.properties of node ${first.id}, here and ` +
      'where it runs. Restart that node once etcd runs, and start the new nodes only when it serves.',
  ]
  const copies = [ETCD_CLIENT, ETCD_AUTHORITY].map((name) =>
    copy(root, outcome.plan, { program: 'node', node: first }, name),
  )
  const isGrowing = outcome.folders.some(({ program }) => program === 'etcd')
  return [
    ["If you have edited the other nodes' properties or master keys, do the same in the new folders."],
    ...(isGrowing && outcome.plan.data !== null ? [['Copy the files for etcd to the first node:', ...copies]] : []),
    ...(isGrowing ? [growth] : []),
    ...starting(root, outcome),
    ...(isGrowing ? [['Give your topics more replicas:', 'milena cluster replicate --factor 3']] : []),
    ...upgradeAdvice(root, outcome.plan),
  ]
}

export function afterRenewing(root: string, { plan, folders }: Outcome): Step[] {
  const check = ['Running nodes take them within seconds. Check the dates:', 'milena doctor --production']
  if (plan.data === null) return [check, ...upgradeAdvice(root, plan)]
  const copies = folders.flatMap((folder) => certificatesOf(plan, folder).map((name) => copy(root, plan, folder, name)))
  return [['Copy each certificate over the old one:', ...copies], check, ...upgradeAdvice(root, plan)]
}

export function afterUpgrading(root: string, { plan, folders }: Outcome): Step[] {
  const nodes = folders.filter(({ program }) => program === 'node')
  const files = nodes.map(({ node }) => join(root, folderOf('node', node), UPGRADE))
  const append = ['Append each of these files to the server.properties beside it:', ...files]
  if (plan.data === null) return [append, ['Stop all nodes and members of etcd now, and then start them again.']]
  return [append, [`Take the files to the servers in the order of ${UPGRADE_GUIDE}.`]]
}

function upgradeAdvice(root: string, plan: Plan): Step[] {
  if (etcdMembers(plan).length === 0 || hasEtcdAuthority(plan)) return []
  return [[`Every certificate from the CA in ${root} controls etcd. To end that, follow ${UPGRADE_GUIDE}.`]]
}

/** An empty `name` stands for the whole folder. */
function copy(root: string, plan: Plan, { program, node }: Folder, name: string): string {
  const path = pathsOf(root, plan, program, node).file(name)
  const source = join(folderOf(program, node), name)
  return `${join(root, source)} to ${node.host} as ${path}, owned by the user ${OWNERS[program]}`
}

function starting(root: string, { plan, folders }: Outcome): Step[] {
  const ordered = folders.toSorted((a, b) => a.program.localeCompare(b.program))
  const commands = ordered.map(({ program, node }) => {
    const { command, file } = START[program]
    return `${command} ${shellWord(pathsOf(root, plan, program, node).file(file))}`
  })
  if (plan.data === null) return [['Run in a terminal of its own, or in the background:', ...commands]]
  const copies = ordered.map((folder) => copy(root, plan, folder, ''))
  return [
    ['Copy each folder to its machine, and nothing else:', ...copies],
    ['Run there, as those users and under a supervisor such as systemd:', ...new Set(commands)],
  ]
}
