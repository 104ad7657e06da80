// What `milena init` tells the operator to do with the files that it has written.

import { join, resolve } from 'node:path'
import { shellWord } from '../output/escape.ts'
import { certificatePath, type Folder, GROWTH, type Outcome, PASSWORD, PROFILES } from './directory.ts'
import { folderOf, type Plan, pathsOf, portsOf } from './plan.ts'
import { ADMIN, serviceUrl } from './settings.ts'

/** A sentence, and then the lines that are indented below it. */
export type Step = readonly string[]

const OWNERS = { node: 'milena', etcd: 'etcd' }
const START = {
  node: { command: 'milena serve --config', file: 'server.properties' },
  etcd: { command: 'etcd --config-file', file: 'etcd.yaml' },
}

export function afterCreating(root: string, outcome: Outcome): Step[] {
  const { plan } = outcome
  const { clients, service } = portsOf(plan, plan.nodes[0]!)
  const firewall = `Open only the ports ${clients} and ${service} to clients. The port of the metrics has no login.`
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
  const isGrowing = outcome.folders.some(({ program }) => program === 'etcd')
  return [
    ["If you have edited the other nodes' properties or master keys, do the same in the new folders."],
    ...(isGrowing ? [growth] : []),
    ...starting(root, outcome),
    ...(isGrowing ? [['Give your topics more replicas:', 'milena cluster replicate --factor 3']] : []),
  ]
}

export function afterRenewing(root: string, { plan, folders }: Outcome): Step[] {
  const check = ['Running nodes take them within seconds. Check the dates:', 'milena doctor --production']
  if (plan.data === null) return [check]
  const copies = folders.map((folder) => copy(root, plan, folder, certificatePath(folder), `${folder.program}.pem`))
  return [['Copy each certificate over the old one:', ...copies], check]
}

function copy(root: string, plan: Plan, { program, node }: Folder, source: string, target: string): string {
  const path = pathsOf(root, plan, program, node).file(target)
  return `${join(root, source)} to ${node.host} as ${path}, owned by the user ${OWNERS[program]}`
}

function starting(root: string, { plan, folders }: Outcome): Step[] {
  const ordered = folders.toSorted((a, b) => a.program.localeCompare(b.program))
  const commands = ordered.map(({ program, node }) => {
    const { command, file } = START[program]
    return `${command} ${shellWord(pathsOf(root, plan, program, node).file(file))}`
  })
  if (plan.data === null) return [['Run in a terminal of its own, or in the background:', ...commands]]
  const copies = ordered.map((folder) => copy(root, plan, folder, folderOf(folder.program, folder.node), ''))
  return [
    ['Copy each folder to its machine, and nothing else:', ...copies],
    ['Run there, as those users and under a supervisor such as systemd:', ...new Set(commands)],
  ]
}
