// What `milena init` tells the operator to do with the files that it has written.

import { join, resolve } from 'node:path'
import { shellWord } from '../output/escape.ts'
import {
  etcdMembers,
  type Folder,
  foldersOf,
  INSTANCE_PORTS,
  nameOf,
  type Plan,
  PROGRAMS,
  pathsOf,
  portsOf,
} from './plan.ts'
import { ADMIN, PASSWORD, PROFILES, serviceUrl } from './settings.ts'

/** A sentence, and then the lines that are indented below it. */
export type Step = readonly string[]

export interface Outcome {
  readonly plan: Plan
  /** Those that the job was about. */
  readonly folders: readonly Folder[]
  /** The paths of all files that were written. */
  readonly changed: readonly string[]
}

export const UPGRADE_GUIDE = '"Upgrading the files of milena init" in docs/guides/upgrade-older.md'

export function afterCreating(root: string, outcome: Outcome): Step[] {
  const { plan } = outcome
  const { clients, service } = portsOf(plan, plan.nodes[0]!)
  const firewall =
    `Open only the ports ${clients} and ${service} to clients, and ${INSTANCE_PORTS} for dedicated instances. ` +
    'The port of the metrics has no login.'
  return [
    plan.data === null ? starting(root, outcome) : copying(root, outcome, `install ${shellWord(root)} ARCHIVE`),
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
  const { plan, folders } = outcome
  const isGrowing = folders.filter(({ program }) => program === 'node').length === plan.nodes.length - 1
  const edits = isGrowing
    ? "If you have edited the first node's properties, do the same in the new folders."
    : 'The new nodes have the properties that you have added to every other folder. Add any files that those name.'
  const order =
    plan.metadata === 'voters'
      ? 'By hand, start the new nodes and restart the first one, which waits for them.'
      : 'By hand, restart the first node once etcd runs, and start the new nodes only when it serves.'
  return [
    [edits],
    ...(isGrowing ? [[order]] : []),
    plan.data === null ? starting(root, outcome) : copying(root, outcome),
    ...(isGrowing ? [['Give your topics more replicas:', 'milena cluster replicate --factor 3']] : []),
    ...upgradeAdvice(root, plan),
  ]
}

export function afterRenewing(root: string, outcome: Outcome): Step[] {
  return [
    ...(outcome.plan.data === null ? [] : [copying(root, outcome)]),
    ['Running nodes take the certificates within seconds. Check the dates:', 'milena doctor --production'],
    ...upgradeAdvice(root, outcome.plan),
  ]
}

export function afterRefreshing(root: string, outcome: Outcome): Step[] {
  const { plan, folders, changed } = outcome
  if (folders.length === 0) return []
  return [
    plan.data === null ? ['Restart the programs whose settings have changed:', ...changed] : copying(root, outcome),
  ]
}

export function afterUpgrading(_root: string, { plan }: Outcome): Step[] {
  if (plan.data === null) return [['Stop all nodes and members of etcd now, and then start them again.']]
  return [[`Take the files to the servers in the order of ${UPGRADE_GUIDE}.`]]
}

function upgradeAdvice(root: string, plan: Plan): Step[] {
  if (etcdMembers(plan).length === 0 || plan.hasEtcdAuthority) return []
  return [[`Every certificate from the CA in ${root} controls etcd. To end that, follow ${UPGRADE_GUIDE}.`]]
}

function copying(root: string, { plan, changed }: Outcome, verb = `apply ${shellWord(root)}`): Step {
  const copies = foldersOf(plan).flatMap((folder) => {
    const name = nameOf(folder)
    const files = changed.filter((path) => path.startsWith(`${name}/`)).map((path) => path.slice(name.length + 1))
    const { service } = PROGRAMS[folder.program]
    const target = `/etc/${service} on ${folder.node.host}, owned by the user ${service}`
    return files.length === 0 ? [] : `from ${join(root, name)} to ${target}: ${files.join(' ')}`
  })
  return [`Run milena servers ${verb}, or copy these files with your own tools:`, ...copies]
}

function starting(root: string, { plan, folders }: Outcome): Step {
  const ordered = folders.toSorted((a, b) => a.program.localeCompare(b.program))
  const commands = ordered.map(({ program, node }) => {
    const { command, settings } = PROGRAMS[program]
    return `${command} ${shellWord(pathsOf(root, plan, program, node).file(settings))}`
  })
  return ['Run in a terminal of its own, or in the background:', ...commands]
}
