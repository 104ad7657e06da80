// Restores a lost cluster from its bucket onto empty servers.
//
// The nodes do the restore themselves, by properties that this job adds to their folders and removes at its end. Those
// also tell a repeated command that the data on the servers is its own.

import { callBackups } from '../../client/admin/backups.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { UNCONFIRMED_CONFIG } from '../../protocol/backups.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { follow, gapText } from '../commands/backups/restore.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import type { InitDirectory } from '../init/directory.ts'
import { type Entries, entriesOf, merge } from '../init/entries.ts'
import { folderOf, type Place, type Plan, withNewPlaces } from '../init/plan.ts'
import { settingsPath } from '../init/settings.ts'
import { shellWord } from '../output/escape.ts'
import { apply, readServers } from './apply.ts'
import type { Job } from './job.ts'
import type { ReleaseFile } from './release-file.ts'
import { keptPaths } from './releases.ts'
import { serviceOn } from './removal.ts'
import { RESTORE_KEYS, type Service } from './service.ts'

export interface RestoreOptions {
  /** One for each node, or none if the new servers have the old names. */
  readonly places: readonly Place[]
  readonly point: string | undefined
  /** By default the one that the directory keeps. */
  readonly release: readonly ReleaseFile[] | undefined
}

export const isRestoreUnfinished = (directory: InitDirectory): boolean =>
  [...settingsOf(directory).values()].every((entries) => entries[RESTORE_KEYS.enable] === 'true')

/** Resolves when every topic is served and has enough replicas. */
export async function restoreCluster(job: Job, { places, point, release }: RestoreOptions): Promise<void> {
  const { directory, context } = job
  const { root, plan: before } = directory
  const settings = [...settingsOf(directory).values()]
  if (settings.some((entries) => !entries['milena.remote.url'])) {
    throw new CommandFailure(`the properties in ${root} name no bucket`, ExitCode.FAILED, 'Add milena.remote.url.')
  }
  if (release === undefined && keptPaths(job).length === 0) {
    throw new CommandFailure(`${root} keeps no release`, ExitCode.FAILED, "Name the cluster's release with --archive.")
  }
  const plan = withNewPlaces(before, places)
  const givenUp = await givenUpServices(job, plan)
  directory.plan = plan
  const services = await readServers(job)
  const used = services.find(({ hasData }) => hasData)
  if (used !== undefined && !isRestoreUnfinished(directory)) {
    const hint =
      'While a cluster has data, replace its lost servers instead. If you do give this data up, stop the nodes ' +
      `on every server, and move their data away, such as ${used.dataPaths[0]}.`
    throw new CommandFailure(`${used} has data, and a restore overwrites nothing`, ExitCode.FAILED, hint)
  }
  await context.confirm(
    `Is the cluster of ${root} lost for good? All that it wrote after the restore point is lost too.`,
  )

  // systemd would start a node again before it has the properties of the restore, and it would begin an empty cluster.
  const empty = used === undefined ? services : []
  for (const service of [...givenUp, ...empty]) await service.disable()
  for (const service of empty) await service.acceptEmptyDisks()
  const earlier = settings[0]![RESTORE_KEYS.point]
  if (used !== undefined && point !== earlier) await giveUpPoint(services, earlier)
  if (before.leaving !== undefined) directory.files.remove(folderOf(before.leaving))
  const { enable, nodes, point: pointKey } = RESTORE_KEYS
  setEverywhere(directory, { [enable]: 'true', [nodes]: String(plan.nodes.length), [pointKey]: point })
  await apply(job, { ...(release && { release }), isRestore: true })

  job.note('Waiting until every topic is downloaded and has enough replicas.')
  const { gaps } = await job.withKafka((client) => follow(context, client, null))
  for (const gap of gaps) directory.warnings.add(gapText(gap))
  const isNew = await job.withKafka(isRestoring)
  setEverywhere(directory, { [enable]: undefined, [nodes]: undefined, [pointKey]: undefined })
  await apply(job)
  if (!isNew) throw new CommandFailure('these servers have a confirmed cluster, and a restore overwrites nothing')
}

/** Whether a restore is under way, or not yet confirmed. */
async function isRestoring(client: KafkaClient): Promise<boolean> {
  const configs = await describeConfigs(client, { type: 'broker', name: '' }, { keys: [UNCONFIRMED_CONFIG] })
  if (configs.some(({ name }) => name === UNCONFIRMED_CONFIG)) return true
  if ((await callBackups(client, 'status')) === null) return false
  const progress = await callBackups(client, 'progress')
  return progress.topics.length > 0 || (await callBackups(client, 'pending')) !== null
}

/** A node reads the restore point at its start, and ignores it once the restore has begun. */
async function giveUpPoint(nodes: readonly Service[], earlier: string | undefined): Promise<void> {
  await refuseBegunRestore(nodes, earlier)
  for (const node of nodes) await node.disable()
  // The restore may have begun while the nodes were being stopped.
  await refuseBegunRestore(nodes, earlier)
}

/** The catalog is the first log that a restore writes. */
async function refuseBegunRestore(nodes: readonly Service[], point: string | undefined): Promise<void> {
  for (const node of nodes) {
    const logs = node.dataPaths.map((path) => shellWord(`${path}/${CATALOG_TOPIC}-0`))
    if ((await node.run(`ls -d ${logs.join(' ')} 2>/dev/null || true`)) === '') continue
    const [name, option] = point ? [`point ${point}`, `with --point ${point}`] : ['the newest point', 'without --point']
    const hint =
      `To finish it, run the command ${option}. For another point, stop the nodes on every server, and move ` +
      `their data away, such as ${node.dataPaths[0]}.`
    throw new CommandFailure(`the restore of ${name} has begun on ${node.node.host}`, ExitCode.FAILED, hint)
  }
}

/** The nodes on the old servers that can still be reached. They must never run beside the restored cluster. */
async function givenUpServices(job: Job, next: Plan): Promise<Service[]> {
  const { nodes, leaving } = job.directory.plan
  const services: Service[] = []
  for (const node of nodes.concat(leaving ?? [])) {
    if (next.nodes.some(({ host }) => host === node.host)) continue
    const service = await serviceOn(job, node)
    if (service !== undefined) services.push(service)
  }
  const running = services.find(({ isRunning }) => isRunning)
  if (running === undefined) return services
  const hint = 'To try a restore beside a live cluster, rehearse it as docs/guides/restore.md says.'
  throw new CommandFailure(`${running} is running`, ExitCode.FAILED, hint)
}

/** The nodes' properties, by the path of their file. */
function settingsOf({ plan, files }: InitDirectory): Map<string, Entries> {
  const paths = plan.nodes.map(settingsPath)
  return new Map(paths.map((path) => [path, entriesOf(path, files.read(path) ?? '')]))
}

/** undefined removes a property. */
function setEverywhere(directory: InitDirectory, changes: Entries): void {
  const { files } = directory
  for (const [path, entries] of settingsOf(directory)) {
    files.write(path, merge(path, files.read(path) ?? '', entries, { ...entries, ...changes }).text)
  }
}
