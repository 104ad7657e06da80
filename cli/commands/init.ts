// milena init: writes the files of a secured node or cluster. It connects to nothing.

import { posix, resolve } from 'node:path'
import { type Command, Option } from 'commander'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { addNodes } from '../init/added-nodes.ts'
import { DAY_MS, DEFAULT_DAYS, InitDirectory } from '../init/directory.ts'
import { afterAdding, afterCreating, afterRefreshing, afterRenewing } from '../init/next-steps.ts'
import { checkPath, DEFAULT_DATA, folderOf, type Plan, type PlannedNode, parsePlace, withNodes } from '../init/plan.ts'
import { CERTIFICATE } from '../init/settings.ts'
import { examples, integer } from '../options.ts'
import { countOf } from '../output/units.ts'

interface Options {
  readonly data?: string
  readonly local?: boolean
  readonly add?: boolean
  readonly renew?: boolean
  readonly refresh?: boolean
  readonly days?: number
}

const CHANGES = ['add', 'renew', 'refresh'] as const
const MAX_DAYS = 3650

const changeOption = (name: (typeof CHANGES)[number], summary: string): Option =>
  new Option(`--${name}`, summary).conflicts(['data', 'local', ...CHANGES.filter((other) => other !== name)])

export function register(command: Command, context: Context): void {
  examples(
    command,
    'milena init prod a.example.com=zone-a b.example.com=zone-b c.example.com=zone-c',
    'milena init prod --add d.example.com=zone-a',
    'milena init prod --renew',
    'milena init demo --local',
  )
    .argument('<directory>', 'Where the files are written')
    .argument('[nodes...]', 'One, or three and more, each as HOST or HOST=ZONE')
    .option('--data <directory>', `Where each machine stores its records (default: ${DEFAULT_DATA})`)
    .addOption(
      new Option('--local', 'Run from the directory itself, by default one node on 127.0.0.1').conflicts('data'),
    )
    .addOption(changeOption('add', 'Add the nodes to an earlier directory'))
    .addOption(changeOption('renew', 'Issue new certificates in an earlier directory'))
    .addOption(changeOption('refresh', 'Bring the folders up to date with keys/, and write missing files again'))
    .option('--days <days>', `How long the certificates are valid (default: ${DEFAULT_DAYS})`, integer(1, MAX_DAYS))
    .action((root: string, nodes: string[], options: Options) => init(root, nodes, options, context))
}

async function init(root: string, nodes: readonly string[], options: Options, context: Context): Promise<void> {
  if (root === '' || root.includes('=')) throw new UsageError('name the directory first, and then the nodes')
  const change = CHANGES.find((name) => options[name])
  const takesNodes = change === undefined || change === 'add'
  if (!takesNodes && nodes.length > 0) throw new UsageError(`--${change} takes no nodes: it applies to all`)
  if (takesNodes && !options.local && nodes.length === 0) {
    throw new UsageError('name the host of each node, or use --local for a node on this machine')
  }
  const places = (nodes.length === 0 ? ['127.0.0.1'] : nodes).map(parsePlace)
  const host = await context.host()
  const directory =
    change === undefined
      ? await InitDirectory.create(host, root, withNodes(emptyPlan(root, options), places))
      : InitDirectory.open(host, root)
  directory.lifetimeMs = (options.days ?? DEFAULT_DAYS) * DAY_MS

  const finish = async (done: string, stepsOf: typeof afterCreating, about?: readonly PlannedNode[]): Promise<void> => {
    const { output } = context
    const changed = await directory.save({ renews: change === 'renew' })
    const { plan } = directory
    const hasChanged = (node: PlannedNode, name = '') =>
      changed.some((path) => path.startsWith(`${folderOf(node)}/${name}`))
    const affected = about ?? plan.nodes.filter((node) => hasChanged(node))
    const hasIssued = affected.some((node) => hasChanged(node, CERTIFICATE))
    const expires = hasIssued ? new Date(Date.now() + directory.lifetimeMs).toISOString().slice(0, 10) : null
    const listed = affected.map((node) => ({ name: folderOf(node), host: node.host }))
    output.result({ directory: resolve(root), folders: listed, certificates_expire: expires, changed }, () => {
      const steps = stepsOf(root, { plan, nodes: affected, changed })
      const expiry = hasIssued ? ` The new certificates expire on ${expires}.` : ''
      output.line(`${done}${expiry}${steps.length > 0 ? ' Next:' : ''}`)
      for (const [index, [sentence, ...lines]] of steps.entries()) {
        output.line()
        output.line(`${index + 1}. ${sentence}`)
        for (const line of lines) output.line(`     ${line}`)
      }
    })
    for (const warning of directory.warnings) output.warn(warning)
  }
  const count = countOf(places.length, 'node')
  if (change === 'renew') await finish(`Renewed the certificates in ${root}.`, afterRenewing)
  else if (change === 'refresh') await finish(`Refreshed the folders in ${root}.`, afterRefreshing)
  else if (change === 'add') await finish(`Added ${count} to ${root}.`, afterAdding, addNodes(directory, places))
  else await finish(`Wrote ${count} to ${root}.`, afterCreating)
}

function emptyPlan(root: string, { local, data = DEFAULT_DATA }: Options): Plan {
  if (!posix.isAbsolute(data)) throw new UsageError('--data takes an absolute path')
  checkPath(local ? resolve(root) : data)
  return { data: local ? null : data, nodes: [] }
}
