// What `milena init` tells the operator to do with the files that it has written.

import { join, resolve } from 'node:path'
import { shellWord } from '../output/escape.ts'
import { folderOf, INSTANCE_PORTS, type Plan, type PlannedNode, pathsOf, portsOf } from './plan.ts'
import { ADMIN, PASSWORD, PROFILES, SETTINGS, serviceUrl } from './settings.ts'

/** A sentence, and then the lines that are indented below it. */
export type Step = readonly string[]

export interface Outcome {
  readonly plan: Plan
  /** Those that the job was about. */
  readonly nodes: readonly PlannedNode[]
  /** The paths of all files that were written. */
  readonly changed: readonly string[]
}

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
  const { plan, nodes } = outcome
  const isGrowing = nodes.length === plan.nodes.length - 1
  const edits = isGrowing
    ? "If you have edited the first node's properties, do the same in the new folders."
    : 'The new nodes have the properties that you have added to every other folder. Add any files that those name.'
  const order = 'By hand, start the new nodes and restart the first one, which waits for them.'
  return [
    [edits],
    ...(isGrowing ? [[order]] : []),
    plan.data === null ? starting(root, outcome) : copying(root, outcome),
    ...(isGrowing ? [['Give your topics more replicas:', 'milena cluster replicate --factor 3']] : []),
  ]
}

export function afterRenewing(root: string, outcome: Outcome): Step[] {
  return [
    ...(outcome.plan.data === null ? [] : [copying(root, outcome)]),
    ['Running nodes take the certificates within seconds. Check the dates:', 'milena doctor --production'],
  ]
}

export function afterRefreshing(root: string, outcome: Outcome): Step[] {
  const { plan, nodes, changed } = outcome
  if (nodes.length === 0) return []
  return [plan.data === null ? ['Restart the nodes whose settings have changed:', ...changed] : copying(root, outcome)]
}

function copying(root: string, { plan, changed }: Outcome, verb = `apply ${shellWord(root)}`): Step {
  const copies = plan.nodes.flatMap((node) => {
    const name = folderOf(node)
    const files = changed.filter((path) => path.startsWith(`${name}/`)).map((path) => path.slice(name.length + 1))
    const target = `/etc/milena on ${node.host}, owned by the user milena`
    return files.length === 0 ? [] : `from ${join(root, name)} to ${target}: ${files.join(' ')}`
  })
  return [`Run milena servers ${verb}, or copy these files with your own tools:`, ...copies]
}

function starting(root: string, { plan, nodes }: Outcome): Step {
  const commands = nodes.map((node) => `milena serve --config ${shellWord(pathsOf(root, plan, node).file(SETTINGS))}`)
  return ['Run in a terminal of its own, or in the background:', ...commands]
}
