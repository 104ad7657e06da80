// Makes the servers match the directory. Every job ends with this. It decides each step from what the servers have, so
// it can be interrupted and repeated, and it never deletes data.

import { CommandFailure, ExitCode } from '../failure.ts'
import { certificateOf, isIssuedBy } from '../init/authority.ts'
import { keysIn, keysText, MASTER_KEY } from '../init/master-keys.ts'
import { UPGRADE_GUIDE } from '../init/next-steps.ts'
import { etcdMembers, foldersOf, type Program } from '../init/plan.ts'
import { ETCD_AUTHORITY, ETCD_CLIENT } from '../init/settings.ts'
import { Etcd } from './etcd.ts'
import { stageEtcd } from './etcd-program.ts'
import type { Job } from './job.ts'
import { beginRestore, restartNodes, startNodes, usesEtcd } from './nodes.ts'
import type { ReleaseFile } from './release-file.ts'
import { chooseReleases, keepRelease, keptPaths, stageReleases } from './releases.ts'
import { finishRemoval } from './removal.ts'
import { checkRestart } from './restarts.ts'
import { Service } from './service.ts'
import { isUnreachable } from './ssh.ts'
import { keepRestartingEtcd } from './unit.ts'

export interface ApplyOptions {
  /** The files of the release that every node is to run. */
  readonly release?: readonly ReleaseFile[]
  /** These programs restart even if nothing has changed. */
  readonly restarted?: readonly Program[]
  /** The node of which the operator has said that its missing data is gone. */
  readonly lostId?: number
  /** The nodes' properties have them restore the cluster. */
  readonly isRestore?: boolean
}

export async function apply(
  job: Job,
  { release, restarted = [], lostId, isRestore }: ApplyOptions = {},
): Promise<void> {
  const services = await readServers(job)
  const nodes = services.filter(({ program }) => program === 'node')
  const members = services.filter(({ program }) => program === 'etcd')
  for (const service of services) service.mustRestart = restarted.includes(service.program)
  const choices = await chooseReleases(job, nodes, release)
  // After the loss of all servers, there is no etcd that the members could join.
  const isBlank = job.absentIds.length === 0 && !job.directory.plan.leaving && !services.some(({ wasUsed }) => wasUsed)
  if (isBlank) job.directory.plan = { ...job.directory.plan, etcdPeers: undefined }
  await job.directory.save()
  await copyMasterKeys(job, nodes)
  // This comes before all that needs the cluster, whose certificates may have expired.
  await copyLiveFiles(services.filter(({ lacksEtcd }) => !lacksEtcd))
  await stageReleases(job, choices)
  await stageEtcd(job, services, { takesFixes: release !== undefined })
  for (const { connection } of members) await keepRestartingEtcd(connection)
  // A mistake in any folder ends the job before the first stop. The check would refuse an empty disk that is lost.
  for (const service of services.filter(({ node }) => node.id !== lostId)) {
    if (service.isRunning ? service.needsRestart : service.hasStagedRelease) await checkRestart(job, service)
  }
  // Another release replaces the one for new servers only when the nodes have run it.
  if (release !== undefined && keptPaths(job).length === 0) keepRelease(job, release)

  const holdsMetadata = job.absentIds.length > 0 || nodes.some((node) => node.wasUsed && usesEtcd(node))
  const etcd = new Etcd(job)
  const isFounded = holdsMetadata || job.directory.plan.etcdPeers !== undefined || (await etcd.isFounded())
  if (!isFounded) await etcd.found(members)
  else if (members.length > 0) await etcd.update(members, lostId)

  await nodes.find(({ node }) => node.id === lostId)?.acceptEmptyDisks()
  if (isRestore) await beginRestore(job, nodes)
  await startNodes(job, nodes)
  const { leaving } = job.directory.plan
  if (leaving !== undefined) await finishRemoval(job, leaving)
  await restartNodes(job, nodes)
  if (release !== undefined) keepRelease(job, release)
  // Changes of etcd's members have changed the directory again.
  await copyLiveFiles(services)
}

/** Starts an empty etcd in the place of one that has lost its majority. It starts and stops no node. */
export async function foundNewEtcd(job: Job): Promise<void> {
  const { directory } = job
  directory.plan = { ...directory.plan, etcdPeers: undefined }
  const services = await readServers(job)
  const members = services.filter(({ program }) => program === 'etcd')
  if (etcdMembers(directory.plan).length === 0) throw new CommandFailure(`${directory.root} has no separate etcd`)
  const used = members.find(({ hasData }) => hasData)
  if (used !== undefined) {
    const hint = 'If the majority is lost for good, stop that member and move its data directory away.'
    throw new CommandFailure(`${used} has data, so no new etcd is founded`, ExitCode.FAILED, hint)
  }
  await directory.save()
  if (members.some(({ lacksEtcd }) => lacksEtcd)) {
    const nodes = services.filter(({ program }) => program === 'node')
    await stageReleases(job, await chooseReleases(job, nodes))
    await stageEtcd(job, services, { takesFixes: false })
  }
  await new Etcd(job).found(members)
}

/** Reads all servers, and brings the folders up to date in memory. If it fails, nothing has changed. */
export async function readServers(job: Job): Promise<Service[]> {
  const { directory, absentIds } = job
  await directory.render()
  const folders = foldersOf(directory.plan).filter(({ node }) => !absentIds.includes(node.id))
  const services = folders.map((folder) => new Service(job, folder))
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

/** While some programs have the old files and others the new ones, each must accept the certificates of all. */
function checkTrust({ directory }: Job, services: readonly Service[]): void {
  const versionsOf = (names: Partial<Record<Service['program'], string>>) =>
    services.flatMap((service) => {
      const name = names[service.program] ?? ''
      const texts = [service.wanted.get(name), service.isRunning ? service.held.get(name) : undefined]
      return texts.flatMap((text) => (text === undefined ? [] : [[text, `${name} of ${service}`] as const]))
    })
  const circles = [
    { shown: { node: 'node.pem' }, trusted: { node: 'ca.pem' } },
    { shown: { node: ETCD_CLIENT, etcd: 'etcd.pem' }, trusted: { node: ETCD_AUTHORITY, etcd: 'ca.pem' } },
  ]
  for (const { shown, trusted } of circles) {
    const stores = new Map(versionsOf(trusted))
    for (const [text, owner] of new Map(versionsOf(shown))) {
      const certificate = certificateOf(text)
      if (certificate === null || !isIssuedBy(certificate, directory.trusted)) continue
      const [, store] = [...stores].find(([authorities]) => !isIssuedBy(certificate, authorities)) ?? []
      if (store === undefined) continue
      const hint = `Change a CA with milena servers rotate-ca. After milena init --upgrade, follow ${UPGRADE_GUIDE}.`
      throw new CommandFailure(`${store} would refuse ${owner}`, ExitCode.FAILED, hint)
    }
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
