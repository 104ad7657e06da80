// milena init: writes the files of a secured node or cluster. It connects to nothing.

import { posix, resolve } from 'node:path'
import { type Command, Option } from 'commander'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { InitDirectory, type Outcome } from '../init/directory.ts'
import { afterAdding, afterCreating, afterRenewing, afterUpgrading, type Step } from '../init/next-steps.ts'
import { checkPath, DEFAULT_DATA, folderOf, PLAN_FORMAT, type Plan, parsePlace, withNodes } from '../init/plan.ts'
import { examples, integer } from '../options.ts'
import { countOf } from '../output/units.ts'

interface Options {
  readonly data?: string
  readonly local?: boolean
  readonly add?: boolean
  readonly renew?: boolean
  readonly upgrade?: boolean
  readonly days?: number
}

const DAY_MS = 86_400_000
/** Some clients refuse a server's certificate that is valid for much longer, even from a private authority. */
const DEFAULT_DAYS = 730
const MAX_DAYS = 3650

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
    .addOption(new Option('--add', 'Add the nodes to an earlier directory').conflicts(['data', 'local']))
    .addOption(
      new Option('--renew', 'Issue new certificates in an earlier directory').conflicts(['data', 'local', 'add']),
    )
    .addOption(
      new Option('--upgrade', 'Add what the directory of an earlier release lacks').conflicts([
        'data',
        'local',
        'add',
        'renew',
      ]),
    )
    .option('--days <days>', `How long the certificates are valid (default: ${DEFAULT_DAYS})`, integer(1, MAX_DAYS))
    .action((root: string, nodes: string[], options: Options) => init(root, nodes, options, context))
}

async function init(root: string, nodes: readonly string[], options: Options, context: Context): Promise<void> {
  if (root === '' || root.includes('=')) throw new UsageError('name the directory first, and then the nodes')
  if (options.renew && nodes.length > 0) throw new UsageError('--renew takes no nodes: it renews all certificates')
  if (options.upgrade && nodes.length > 0) throw new UsageError('--upgrade takes no nodes')
  if (!options.renew && !options.upgrade && !options.local && nodes.length === 0) {
    throw new UsageError('name the host of each node, or use --local for a node on this machine')
  }
  const places = (nodes.length === 0 ? ['127.0.0.1'] : nodes).map(parsePlace)
  const lifetimeMs = (options.days ?? DEFAULT_DAYS) * DAY_MS
  const directory = new InitDirectory(await context.host(), root, lifetimeMs)
  const expires = new Date(Date.now() + lifetimeMs).toISOString().slice(0, 10)

  const report = (done: string, outcome: Outcome, stepsOf: (root: string, outcome: Outcome) => Step[]): void => {
    const { output } = context
    const folders = outcome.folders.map(({ program, node }) => ({ name: folderOf(program, node), host: node.host }))
    const hasIssued = !options.upgrade || outcome.folders.some(({ program }) => program === 'etcd')
    output.result({ directory: resolve(root), folders, certificates_expire: hasIssued ? expires : null }, () => {
      output.line(hasIssued ? `${done} The new certificates expire on ${expires}. Next:` : `${done} Next:`)
      for (const [index, [sentence, ...lines]] of stepsOf(root, outcome).entries()) {
        output.line()
        output.line(`${index + 1}. ${sentence}`)
        for (const line of lines) output.line(`     ${line}`)
      }
    })
  }
  const count = countOf(places.length, 'node')
  if (options.renew) report(`Renewed the certificates in ${root}.`, await directory.renew(), afterRenewing)
  else if (options.upgrade) report(`Upgraded ${root}.`, await directory.upgrade(), afterUpgrading)
  else if (options.add) report(`Added ${count} to ${root}.`, await directory.add(places), afterAdding)
  else {
    const outcome = await directory.create(withNodes(emptyPlan(root, options), places))
    report(`Wrote ${count} to ${root}.`, outcome, afterCreating)
  }
}

function emptyPlan(root: string, { local, data = DEFAULT_DATA }: Options): Plan {
  if (!posix.isAbsolute(data)) throw new UsageError('--data takes an absolute path')
  checkPath(local ? resolve(root) : data)
  return { format: PLAN_FORMAT, data: local ? null : data, waitsForReplicas: true, nodes: [] }
}
