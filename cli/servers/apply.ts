// Makes the servers match the directory. Every job ends with this. It decides each step from what the servers have, so
// it can be interrupted and repeated, and it never deletes data.

import { CommandFailure, ExitCode } from '../failure.ts'
import { certificateOf, isIssuedBy } from '../init/authority.ts'
import { keysIn, keysText, MASTER_KEY } from '../init/master-keys.ts'
import { CERTIFICATE } from '../init/settings.ts'
import type { Job } from './job.ts'
import { beginRestore, restartNodes, startNodes } from './nodes.ts'
import type { ReleaseFile } from './release-file.ts'
import { chooseReleases, keepRelease, keptPaths, stageReleases } from './releases.ts'
import { finishRemoval } from './removal.ts'
import { checkRestart } from './restarts.ts'
import { Service } from './service.ts'
import { isUnreachable } from './ssh.ts'

export interface ApplyOptions {
  /** The files of the release that every node is to run. */
  readonly release?: readonly ReleaseFile[]
  /** The nodes restart even if nothing has changed. */
  readonly restarts?: boolean
  /** The node of which the operator has said that its missing data is gone. */
  readonly lostId?: number
  /** The nodes' properties have them restore the cluster. */
  readonly isRestore?: boolean
}

export async function apply(
  job: Job,
  { release, restarts = false, lostId, isRestore }: ApplyOptions = {},
): Promise<void> {
  const nodes = await readServers(job)
  for (const node of nodes) node.mustRestart = restarts
  const choices = await chooseReleases(job, nodes, release)
  await job.directory.save()
  await copyMasterKeys(job, nodes)
  // This comes before all that needs the cluster, whose certificates may have expired.
  await copyLiveFiles(nodes)
  await stageReleases(job, choices)
  // A mistake in any folder ends the job before the first stop. The check would refuse an empty disk that is lost.
  for (const node of nodes.filter(({ node: { id } }) => id !== lostId)) {
    if (node.isRunning ? node.needsRestart : node.hasStagedRelease) await checkRestart(job, node)
  }
  // Another release replaces the one for new servers only when the nodes have run it.
  if (release !== undefined && keptPaths(job).length === 0) keepRelease(job, release)

  await nodes.find(({ node }) => node.id === lostId)?.acceptEmptyDisks()
  if (isRestore) await beginRestore(job, nodes)
  await startNodes(job, nodes)
  const { leaving } = job.directory.plan
  if (leaving !== undefined) await finishRemoval(job, leaving)
  await restartNodes(job, nodes)
  if (release !== undefined) keepRelease(job, release)
  // The end of a removal gives the directory a new revision, which the servers have to note.
  await copyLiveFiles(nodes)
}

/** Reads all servers, and brings the folders up to date in memory. If it fails, nothing has changed. */
export async function readServers(job: Job): Promise<Service[]> {
  const { directory, absentIds } = job
  await directory.render()
  const services = directory.plan.nodes
    .filter(({ id }) => !absentIds.includes(id))
    .map((node) => new Service(job, node))
  // One at a time, because ssh may ask about a host's key.
  for (const service of services) {
    await service.inspect().catch((error: unknown) => {
      if (!isUnreachable(error) || error.hint !== undefined) throw error
      const hint = `If it is dead, replace or remove it. Most jobs can go on with --without ${service.node.id}.`
      throw new CommandFailure(error.message, ExitCode.UNREACHABLE, hint)
    })
    const edited = service.takeEdits()
    if (edited.length > 0) job.note(`Keeping the edits that were made to ${service}: ${edited.join(', ')}`)
  }
  await directory.render()
  checkTrust(job, services)
  return services
}

/** While some nodes have the old files and others the new ones, each must accept the certificates of all. */
function checkTrust({ directory }: Job, services: readonly Service[]): void {
  const versionsOf = (name: string) =>
    services.flatMap((service) => {
      const texts = [service.wanted.get(name), service.isRunning ? service.held.get(name) : undefined]
      return texts.flatMap((text) => (text === undefined ? [] : [[text, `${name} of ${service}`] as const]))
    })
  const stores = new Map(versionsOf('ca.pem'))
  for (const [text, owner] of new Map(versionsOf(CERTIFICATE))) {
    const certificate = certificateOf(text)
    if (certificate === null || !isIssuedBy(certificate, directory.authority.trusted)) continue
    const [, store] = [...stores].find(([authorities]) => !isIssuedBy(certificate, authorities)) ?? []
    if (store === undefined) continue
    const hint = 'Change the CA with milena servers rotate-ca.'
    throw new CommandFailure(`${store} would refuse ${owner}`, ExitCode.FAILED, hint)
  }
}

/** No node wraps with a key before every node can unwrap with it. */
async function copyMasterKeys(job: Job, nodes: readonly Service[]): Promise<void> {
  const { masterKeys, plan } = job.directory
  const keysOf = (node: Service) => keysIn(MASTER_KEY, node.held.get(MASTER_KEY))
  const inUse = nodes.map(keysOf).find((keys) => keys.length > 0) ?? []
  for (const node of nodes.filter((one) => masterKeys.current.some((key) => !keysOf(one).includes(key)))) {
    await node.write(new Map([[MASTER_KEY, keysText([...keysOf(node), ...inUse, ...masterKeys.current])]]))
  }
  for (const node of nodes.filter(({ staleNames }) => staleNames.includes(MASTER_KEY))) {
    if (job.absentIds.length === 0 && plan.leaving === undefined) {
      await node.write(new Map([[MASTER_KEY, node.wanted.get(MASTER_KEY)!]]))
    } else job.directory.warnings.add(`${MASTER_KEY} of ${node} is stale until milena servers apply reaches all nodes`)
  }
}

async function copyLiveFiles(services: readonly Service[]): Promise<void> {
  for (const service of services) {
    await service.write(new Map([...service.wanted].filter(([name]) => name !== MASTER_KEY && service.isLive(name))))
  }
}
