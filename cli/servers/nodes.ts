// Starts nodes, and restarts them one at a time while the cluster serves.

import { SERVERS } from '../../broker/config/controllers.ts'
import { partitionsNeeding } from '../../client/admin/stopping.ts'
import { formatAddress } from '../../host/network.ts'
import { quorumObstacle } from '../commands/cluster-can-stop.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { plannedVoters } from '../init/plan.ts'
import { countOf } from '../output/units.ts'
import { type Job, reasonOf } from './job.ts'
import { awaitStart, restart } from './restarts.ts'
import type { Service } from './service.ts'

const PROBE_TIMEOUT_MS = 5000

/** Starts the stopped ones together, because each may wait for the replicas of the others. */
export async function startNodes(job: Job, nodes: readonly Service[]): Promise<void> {
  if (!nodes.some(({ wasUsed }) => wasUsed) && job.absentIds.length > 0) {
    const hint = 'Run the command again when a server that has data can be reached.'
    throw new CommandFailure('all of these nodes are empty, and could create a second cluster', ExitCode.FAILED, hint)
  }
  const { plan } = job.directory
  const absentVoter = plannedVoters(plan).find(({ id }) => job.absentIds.includes(id))
  if (absentVoter !== undefined && nodes.some(isSingle)) {
    throw new CommandFailure(`a single node grows only with all its voters; take ${absentVoter.id} out of --without`)
  }
  const isGrowing = (node: Service) => nodes.length > 1 && isSingle(node) && node.needsRestart
  // A node that grows stops last, because it serves until then.
  const stopped = nodes.filter(({ isRunning }) => !isRunning)
  for (const node of new Set([...stopped, ...nodes.filter(isGrowing)])) await restart(job, node)
}

/** A restore refuses a cluster that other nodes have joined, so the voters or the single node begin it alone. */
export async function beginRestore(job: Job, nodes: readonly Service[]): Promise<void> {
  const first = nodes.filter(({ node }) => node.isVoter || nodes.length === 1)
  for (const node of first.filter(({ isRunning }) => !isRunning)) await restart(job, node)
  await awaitSync(job, first[0]!, first)
}

const isSingle = ({ settings }: Service): boolean => !settings[SERVERS]

/**
 * Nodes that may not be serving go first, so that a restart never takes a second node down. Those are the ones that are
 * out of sync, and one with an outdated address, which stays in sync until the others have to connect to it again.
 */
export async function restartNodes(job: Job, nodes: readonly Service[]): Promise<void> {
  const reasons = await Promise.all(nodes.map(whyNotInSync))
  const behind = nodes.filter((_, at) => reasons[at] !== null)
  const doubtful = [...nodes.filter(({ hasOldAddress }) => hasOldAddress), ...behind]
  for (const node of new Set([...doubtful.filter(({ needsRestart }) => needsRestart), ...behind, ...nodes])) {
    if (node.needsRestart) {
      if (job.directory.plan.nodes.length > 1) await job.until(`${node} can stop`, () => whyNeeded(job, node))
      await restart(job, node)
    }
    await awaitSync(job, node, nodes)
  }
}

/** A cluster begins only when all its voters run, so a node would wait in vain for a new one that has exited. */
function awaitSync(job: Job, node: Service, all: readonly Service[] = []): Promise<void> {
  const newVoters = all.filter((one) => one.node.isVoter && !one.hasData)
  return awaitStart(job, node, `${node} is in sync`, () => whyNotInSync(node), newVoters)
}

async function whyNeeded(job: Job, { node: { id } }: Service): Promise<string | null> {
  const needing = await job.withKafka((client) => partitionsNeeding(client, id), id).catch(reasonOf)
  if (typeof needing === 'string')
    return `${needing}. If no node serves, run systemctl stop milena on each server first`
  if (needing.length > 0) return `without it, ${countOf(needing.length, 'partition')} would refuse acks=all`
  const obstacle = await job.withKafka((client) => quorumObstacle(client, id), id)
  return obstacle && `${obstacle.problem}. ${obstacle.hint}`
}

async function whyNotInSync({ node: { host }, settings }: Service): Promise<string | null> {
  const port = /http:\/\/[^,]*:(\d+)/.exec(settings['milena.http.listeners'] ?? '')?.[1]
  if (port === undefined) return 'it needs an http:// address in milena.http.listeners'
  const url = `http://${formatAddress({ host, port: Number(port) })}/in-sync`
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
    const text = await response.text()
    return response.ok ? null : text.trim().replaceAll('\n', '; ')
  } catch (error) {
    const { cause, message } = error as Error
    return `${url}: ${cause instanceof Error ? cause.message : message}`
  }
}
