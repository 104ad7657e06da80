// Moves a cluster from its separate etcd to voters, in a short stop. The nodes that have a member of etcd become the
// voters, and `milena cluster move-from-etcd` on the first node does the work.
//
//   check each node ──▶ restart all as voters ──▶ save the plan ──▶ mark and copy ──▶ stop etcd
//
// Until the plan is saved, `milena servers apply` goes back. The plan is saved only when the voters have formed their
// quorum, and from then on the directory has FORMER_ETCD until the metadata has moved.

import { CommandFailure, ExitCode } from '../failure.ts'
import type { InitDirectory } from '../init/directory.ts'
import { entriesOf, merge } from '../init/entries.ts'
import { etcdMembers, folderOf, type Plan, type PlannedNode, PROGRAMS, plannedVoters } from '../init/plan.ts'
import { ETCD_AUTHORITY, ETCD_CLIENT } from '../init/settings.ts'
import { apply, readServers } from './apply.ts'
import type { Job } from './job.ts'
import { newFilesOf, restart } from './restarts.ts'
import { Service } from './service.ts'
import { runAsNode } from './start-check.ts'

/** The properties with which the nodes have reached etcd. */
const FORMER_ETCD = 'former-etcd.properties'
const SETTINGS = PROGRAMS.node.settings

/** The members of etcd that the plan no longer has, but that have yet to be stopped. */
const formerMembers = ({ files, plan }: InitDirectory): PlannedNode[] =>
  plannedVoters(plan).filter((node) => files.read(`${folderOf('etcd', node)}/${PROGRAMS.etcd.settings}`) !== null)

export const isMovingFromEtcd = (directory: InitDirectory): boolean =>
  directory.files.read(FORMER_ETCD) !== null || formerMembers(directory).length > 0

export async function moveFromEtcd(job: Job): Promise<void> {
  const { directory } = job
  if (directory.plan.metadata !== 'voters') await moveMetadata(job, await prepare(job))
  else if (directory.files.read(FORMER_ETCD) !== null) await moveMetadata(job, await readNodes(job))
  await apply(job)
  // The members' data stays on the servers.
  for (const node of formerMembers(directory).filter(({ id }) => !job.absentIds.includes(id))) {
    await (await new Service(job, { program: 'etcd', node }).inspect()).disable()
    directory.files.remove(folderOf('etcd', node))
  }
  await directory.save()
}

const readNodes = async (job: Job) => (await readServers(job)).filter(({ program }) => program === 'node')

/** Changes the directory in memory, and checks every node with its new files. */
async function prepare(job: Job): Promise<Service[]> {
  const { root, plan, authority } = job.directory
  if (etcdMembers(plan).length === 0) throw new CommandFailure(`${root} has no separate etcd`)
  if (job.absentIds.length > 0) throw new CommandFailure('a move can begin only with all servers')
  if (plan.leaving !== undefined || authority.isChanging) {
    throw new CommandFailure('another job is unfinished', ExitCode.FAILED, `milena servers status ${root} names it.`)
  }
  const nodes = await readNodes(job)
  await changeDirectory(job)
  for (const node of nodes) {
    job.note(`Checking ${node}.`)
    await runMove(job, node, '--dry-run')
  }
  await job.context.confirm('All nodes will stop briefly, and there is no way back. Move the metadata to voters?')
  return nodes
}

async function moveMetadata(job: Job, nodes: readonly Service[]): Promise<void> {
  const { directory } = job
  await restartTogether(job, nodes)
  const first = nodes[0]!
  await job.until('the voters have formed their quorum', () => votersProblem(job, first), nodes)
  await directory.save()
  job.note('Moving the metadata.')
  await job.until('the metadata has moved', () => runMove(job, first, '--yes').then(() => null), [first])
  const ofNode = (node: PlannedNode) => [ETCD_CLIENT, ETCD_AUTHORITY].map((name) => `${folderOf('node', node)}/${name}`)
  for (const path of [...directory.plan.nodes.flatMap(ofNode), 'admin/etcdctl.env', FORMER_ETCD]) {
    directory.files.remove(path)
  }
  await directory.save()
}

/** The properties for etcd go, also those that the operator has added or edited. */
async function changeDirectory({ directory }: Job): Promise<void> {
  const { files, plan } = directory
  for (const node of plan.nodes) {
    const path = `${folderOf('node', node)}/${SETTINGS}`
    const text = files.read(path)!
    const isForEtcd = ([key]: [string, unknown]) => key.startsWith('milena.etcd.') || key === 'milena.cluster.name'
    const former = Object.fromEntries(Object.entries(entriesOf(path, text)).filter(isForEtcd))
    if (node === etcdMembers(plan)[0]) files.write(FORMER_ETCD, merge(path, '', {}, former).text)
    files.write(path, merge(path, text, former, {}).text.replace(/^# The metadata is in etcd.*\n/m, ''))
  }
  directory.plan = withVoters(plan)
  await directory.render()
}

function withVoters({ hasEtcdAuthority: _, etcdPeers: __, ...plan }: Plan): Plan {
  const nodes = plan.nodes.map((node) => (node.hasEtcd ? { ...node, hasEtcd: false, isVoter: true } : node))
  return { ...plan, metadata: 'voters', nodes }
}

/** All stop before any starts, so that no restart has a fallback, which would name an etcd that is marked by then. */
async function restartTogether(job: Job, nodes: readonly Service[]): Promise<void> {
  const due = nodes.filter(({ isRunning, needsRestart }) => !isRunning || needsRestart)
  await Promise.all(due.map((node) => node.stop()))
  await Promise.all(due.map((node) => restart(job, node)))
}

async function votersProblem(job: Job, node: Service): Promise<string | null> {
  const problem = /"voters_problem": *(null|"(?:[^"\\]|\\.)*")/.exec(await runMove(job, node, '--dry-run --json'))?.[1]
  return JSON.parse(problem ?? '"the check has printed no result"')
}

async function runMove({ directory }: Job, node: Service, options: string): Promise<string> {
  const files = newFilesOf(node).set(FORMER_ETCD, directory.files.read(FORMER_ETCD)!)
  const words = `cluster move-from-etcd --etcd /etc/${PROGRAMS.node.service}/${FORMER_ETCD} ${options}`
  const { hasSucceeded, output } = await runAsNode(node, words, files)
  if (hasSucceeded) return output
  const reason = /unknown command/.test(output)
    ? 'install release 0.8 or later first'
    : output.trim().split('\n').at(-1)
  throw new CommandFailure(`${node} cannot move: ${reason?.replace(/^milena: /, '')}`)
}
