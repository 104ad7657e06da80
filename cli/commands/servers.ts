// milena servers VERB: the routine jobs on the servers of a directory of `milena init`, over SSH.

import { join, resolve } from 'node:path'
import type { Command } from 'commander'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { ExitCode } from '../failure.ts'
import { InitDirectory } from '../init/directory.ts'
import { RETIRED_KEYS } from '../init/master-keys.ts'
import { folderOf, nodeNamed, parsePlace } from '../init/plan.ts'
import { duration, examples, integer } from '../options.ts'
import { apply, readServers } from '../servers/apply.ts'
import { Job } from '../servers/job.ts'
import { moveNode, removeNode, replaceMachine } from '../servers/machines.ts'
import { readRelease } from '../servers/release-file.ts'
import { areReleasesMixed } from '../servers/releases.ts'
import { isRestoreUnfinished, restoreCluster } from '../servers/restore.ts'
import { retireMasterKeys, rotateMasterKey, switchAuthority, trustNewAuthority } from '../servers/rotations.ts'
import { pointName } from './backups.ts'
import { byteRate } from './byte-rate.ts'
import { numberList } from './position.ts'

interface Options {
  readonly sshUser?: string
  readonly wait?: number
  readonly without?: number[]
  readonly finish?: boolean
  readonly throttle?: number
  readonly point?: string
  readonly archive?: string[]
}

const DEFAULT_WAIT_MS = 30 * 60_000
const WITHOUT = ['--without <nodes>', 'Leave out the servers of these nodes, such as 4,5', numberList] as const
const YES = ['-y, --yes', 'Do not ask for confirmation on a terminal'] as const
const NODE = ['<node>', "The node's id", integer(1)] as const

export function register(servers: Command, context: Context): void {
  const verb = (name: string, description: string, ...uses: string[]) =>
    examples(servers.command(name), ...uses.map((use) => `milena servers ${name} ${use}`))
      .description(description)
      .argument('<directory>', 'The directory of milena init')
      .option('--ssh-user <name>', "Root, or a user with sudo (default: the User of SSH's configuration, or root)")
  const changing = (...words: Parameters<typeof verb>) =>
    verb(...words).option('--wait <duration>', 'How long to wait for each step (default: 30m)', duration)

  /** `act` resolves to the sentence that reports its success. */
  const change = (root: string, options: Options, act: (job: Job) => Promise<string>) =>
    withJob(context, root, options, async (job) => {
      const before = job.directory.revisions.at(-1)
      const done = await act(job)
      const hasChanged = job.directory.revisions.at(-1) !== before
      context.output.result({ directory: resolve(root), directory_changed: hasChanged }, done)
      if (hasChanged) job.note(`${root} has changed, so back it up again.`)
    })

  verb('status', 'Name the files that are stale, and the nodes that are stopped', 'prod')
    .option(...WITHOUT)
    .action((root: string, options: Options) => withJob(context, root, options, status))

  changing('apply', 'Copy the folders to the servers, and start or restart what needs it', 'prod')
    .option(...WITHOUT)
    .action((root: string, options: Options) =>
      change(root, options, async (job) => {
        await apply(job)
        return `Applied ${root}.`
      }),
    )

  changing('restart', 'Restart the nodes, one at a time, with the files of their folders', 'prod')
    .option(...WITHOUT)
    .action((root: string, options: Options) =>
      change(root, options, async (job) => {
        await apply(job, { restarts: true })
        return 'Restarted the nodes.'
      }),
    )

  changing('install', 'Install the first release or a later one, one node at a time', 'prod milena-*-linux-*.tar.gz')
    .argument('<archive...>', "The release's archive for each of the servers' CPUs")
    .option(...WITHOUT)
    .action((root: string, paths: string[], options: Options) =>
      change(root, options, async (job) => {
        await apply(job, { release: await readRelease(paths) })
        return `Installed ${paths.join(', ')}.`
      }),
    )

  changing('replace', 'Rebuild a node on a new machine or disk', 'prod 2 e.example.com')
    .argument(...NODE)
    .argument('[host]', 'HOST or HOST=ZONE, if the new machine has another name')
    .option(...WITHOUT)
    .option(...YES)
    .action((root: string, id: number, host: string | undefined, options: Options) =>
      change(root, options, async (job) => {
        await replaceMachine(job, included(job, id), host === undefined ? undefined : parsePlace(host))
        return `Node ${id} is in sync.`
      }),
    )

  changing('move', 'Give a node, which keeps its data, another address', 'prod 3 c.example.net')
    .argument(...NODE)
    .argument('<host>', 'HOST or HOST=ZONE')
    .option(...WITHOUT)
    .action((root: string, id: number, host: string, options: Options) =>
      change(root, options, async (job) => {
        await moveNode(job, included(job, id), parsePlace(host))
        return `Node ${id} serves at ${parsePlace(host).host}.`
      }),
    )

  changing('remove', "Move a node's replicas and its vote to other nodes, and stop it", 'prod 1')
    .argument(...NODE)
    .option('--throttle <rate>', 'Bytes per second for each broker (default: 50MiB)', byteRate)
    .option(...WITHOUT)
    .option(...YES)
    .action((root: string, id: number, options: Options) =>
      change(root, options, async (job) => {
        await removeNode(job, id, options.throttle)
        return `Node ${id} is removed. Its machine still has the cluster's keys, so erase it.`
      }),
    )

  const restores = ['prod', 'prod x.example.com y.example.com z.example.com --point 2026-01-31T09:00:00Z']
  changing('restore', 'Restore a lost cluster from its backup onto empty servers', ...restores)
    .argument('[hosts...]', 'HOST or HOST=ZONE for each node in the order of their ids, if the servers have new names')
    .option('--point <point>', 'An id or a time (default: the newest restore point)', pointName)
    .option('--archive <archive...>', 'The release to install (default: the one that was last installed)')
    .option(...YES)
    .action((root: string, hosts: string[], options: Options) =>
      change(root, options, async (job) => {
        const release = options.archive && (await readRelease(options.archive))
        await restoreCluster(job, { places: hosts.map(parsePlace), point: options.point, release })
        return (
          'The cluster is restored. Check its data, and then run milena backups confirm. The user admin has the ' +
          'password of the restore point; if that is lost, see "Logging in" in docs/guides/restore.md.'
        )
      }),
    )

  changing('rotate-ca', "Replace the cluster's CA", 'prod', 'prod --finish')
    .option('--finish', 'Once the clients trust the new CA, change to it, and stop trusting the old one')
    .option(...YES)
    .action((root: string, options: Options) =>
      change(root, options, async (job) => {
        if (options.finish) {
          return (await switchAuthority(job)) ? 'Only the new CA is trusted.' : 'No change of the CA is under way.'
        }
        await trustNewAuthority(job)
        return `Give ${join(root, 'admin/ca.pem')} to all clients, and then run this command with --finish.`
      }),
    )

  changing('rotate-key', 'Replace the master key', 'prod', 'prod --finish')
    .option('--finish', 'Take the old keys off the servers, if no data key or restore point needs them')
    .action((root: string, options: Options) =>
      change(root, options, async (job) => {
        await (options.finish ? retireMasterKeys(job) : rotateMasterKey(job))
        return options.finish
          ? `The servers have only the current master key. Earlier ones are kept in ${join(root, RETIRED_KEYS)}.`
          : 'The new master key is in use. With --finish, this command takes the old ones off the servers.'
      }),
    )
}

function included({ absentIds }: Job, id: number): number {
  if (absentIds.includes(id)) throw new UsageError(`this job needs the server of node ${id}; take it out of --without`)
  return id
}

async function withJob(context: Context, root: string, options: Options, act: (job: Job) => Promise<void>) {
  const { wait: waitMs = DEFAULT_WAIT_MS, without = [], sshUser } = options
  const directory = InitDirectory.open(await context.host(), root)
  try {
    if (directory.plan.data === null) throw new UsageError(`${root} was written with --local, so it has no servers`)
    const absentIds = without.filter((id) => id !== directory.plan.leaving?.id)
    for (const id of absentIds) directory.warnings.add(`${nodeNamed(directory.plan, id).host} was left out`)
    const job = new Job(context, directory, { waitMs, absentIds, sshUser })
    await act(job).finally(() => job.close())
  } finally {
    for (const warning of directory.warnings) context.output.warn(warning)
    directory.close()
  }
}

async function status(job: Job): Promise<void> {
  const { context, directory } = job
  const services = await readServers(job)
  const isMixed = await areReleasesMixed(services)
  const rows = services.map((service) => ({
    folder: folderOf(service.node),
    host: service.node.host,
    state: service.isRunning ? (service.needsRestart ? 'needs a restart' : 'running') : 'stopped',
    stale: service.staleNames,
  }))
  const { root, plan, authority, masterKeys, files } = directory
  const unfinished = [
    ...(isMixed ? [`milena servers install ${root} ARCHIVE`] : []),
    ...(plan.leaving ? [`milena servers remove ${root} ${plan.leaving.id}`] : []),
    ...(isRestoreUnfinished(directory) ? [`milena servers restore ${root}`] : []),
    ...(authority.isChanging ? [`milena servers rotate-ca ${root} --finish`] : []),
    ...(masterKeys.current.length > 1 ? [`milena servers rotate-key ${root} --finish`] : []),
  ]
  const stale = files.unsaved.filter((path) => path.includes('/'))
  const isCurrent = stale.length === 0 && rows.every((row) => row.state === 'running' && row.stale.length === 0)
  context.output.result({ servers: rows, stale, unfinished }, () => {
    context.output.table(rows, [
      ['FOLDER', (row) => row.folder],
      ['HOST', (row) => row.host],
      ['STATE', (row) => row.state],
      ['STALE FILES', (row) => row.stale],
    ])
    if (stale.length > 0) job.note(`Stale in ${root}: ${stale.join(', ')}`)
    if (!isCurrent) job.note(`To bring all up to date: milena servers apply ${root}`)
    for (const command of unfinished) job.note(`Still to do: ${command}`)
  })
  if (!isCurrent || isMixed) context.exitCode = ExitCode.FAILED
}
