// Takes a node out of the cluster: first its replicas and its vote, and only then the node itself.

import { connect } from 'node:net'
import { posix } from 'node:path'
import { INSTANCE_ID } from '../../broker/config/instance-dirs.ts'
import { describeCluster, unregisterBroker } from '../../client/admin/cluster.ts'
import { listUserReassignments } from '../../client/admin/reassignments.ts'
import { listSetAside } from '../../client/admin/set-aside.ts'
import { listTopics } from '../../client/admin/topics.ts'
import { isNamedBy } from '../../protocol/broker-ids.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { folderOf, type PlannedNode, portsOf } from '../init/plan.ts'
import { drainAll } from '../kubernetes/scale-down.ts'
import { shellWord } from '../output/escape.ts'
import { countOf } from '../output/units.ts'
import type { Job } from './job.ts'
import { Service } from './service.ts'
import { isUnreachable } from './ssh.ts'
import { handOverVote } from './voters.ts'

const CONNECT_TIMEOUT_MS = 5000

/** One for each of the node's cores. */
async function brokersOf(job: Job, id: number) {
  const { brokers } = await job.withKafka(describeCluster, id)
  return brokers.filter((broker) => isNamedBy(broker.id, id))
}

/** The node on a machine that the cluster gives up; undefined if the machine is dead. */
export async function serviceOn(job: Job, node: PlannedNode): Promise<Service | undefined> {
  try {
    return await new Service(job, node).inspect()
  } catch (error) {
    if (!isUnreachable(error)) throw error
    // A machine that SSH does not reach is dead only if the node is silent too.
    if (await accepts(job, node)) {
      throw new CommandFailure(`node ${node.id} still runs, but SSH fails: ${error.message}`, ExitCode.UNREACHABLE)
    }
    job.directory.warnings.add(`${node.host} cannot be reached; erase it before it returns to the network`)
    return undefined
  }
}

function accepts({ directory }: Job, node: PlannedNode): Promise<boolean> {
  const socket = connect({ host: node.host, port: portsOf(directory.plan, node).nodes, timeout: CONNECT_TIMEOUT_MS })
  return new Promise<boolean>((resolve) => {
    for (const event of ['connect', 'error', 'timeout']) socket.on(event, () => resolve(event === 'connect'))
  }).finally(() => socket.destroy())
}

/** A drain does not move the records that a node has set aside, and only a running node can export them. */
export async function warnOfSetAside(job: Job, id: number): Promise<void> {
  const ids = (await brokersOf(job, id)).filter(({ isFenced }) => !isFenced).map((broker) => broker.id)
  const { entries, failures } = await job.withKafka((client) => listSetAside(client, ids), id)
  if (entries.length + failures.length === 0) return
  const has = entries.length > 0 ? 'has' : 'may have'
  job.context.output.warn(`node ${id} ${has} set records aside, which will not move; see milena set-aside list`)
}

export async function drain(job: Job, id: number, throttle?: number): Promise<void> {
  await job.until('earlier reassignments have ended', async () => {
    const { length } = await job.withKafka(listUserReassignments, id)
    return length === 0 ? null : `${countOf(length, 'partition')} left`
  })
  const ids = (await brokersOf(job, id)).map((broker) => broker.id)
  await job.withKafka((client) => drainAll(job.context.forStep(client), { throttle }, ids), id)
}

/** Goes on with the plan's leaving node, from wherever an earlier command has stopped. */
export async function finishRemoval(job: Job, leaving: PlannedNode): Promise<void> {
  const { directory } = job
  const { id } = leaving
  const node = await serviceOn(job, leaving)
  await handOverVote(job, id)
  if (node?.isRunning) await job.until(`the instances have left ${node}`, () => instancesOn(node))
  else if (node !== undefined) await checkNotNeeded(job, node)
  // New topics can get replicas on a node for as long as it is registered.
  await drain(job, id)
  await node?.disable()
  await job.until(`node ${id} has stopped`, async () =>
    (await brokersOf(job, id)).every(({ isFenced }) => isFenced) ? null : 'the controller still hears from it',
  )
  if (node !== undefined) await checkNotNeeded(job, node)
  await drain(job, id)
  for (const broker of await brokersOf(job, id)) await job.withKafka((client) => unregisterBroker(client, broker.id))
  directory.plan = { ...directory.plan, leaving: undefined }
  directory.files.remove(folderOf(leaving))
  await directory.save()
}

/** A stopped node can hand over neither its instances nor a partition that has no other replica. */
async function checkNotNeeded(job: Job, stopped: Service): Promise<void> {
  const { id } = stopped.node
  const topics = await job.withKafka((client) => listTopics(client, { includeInternal: true }), id)
  const isOnlyThere = (replicas: readonly number[]) => replicas.every((replica) => isNamedBy(replica, id))
  const topic = topics.find(({ partitions }) => partitions.some(({ replicas }) => isOnlyThere(replicas)))
  const reason = topic === undefined ? await instancesOn(stopped) : `it has the only replica of a part of ${topic.name}`
  if (reason === null) return
  const hint = 'Run systemctl start milena there, and then this command again. Or delete what is no longer needed.'
  throw new CommandFailure(`${stopped} is stopped, but ${reason}`, ExitCode.FAILED, hint)
}

async function instancesOn(service: Service): Promise<string | null> {
  const configured = service.settings['milena.instances.dir']?.trim()
  const root = configured ? `${configured}/node${service.node.id}` : `${posix.resolve(service.dataPaths[0]!)}-instances`
  const names = await service.run(`[ ! -e ${shellWord(root)} ] || ls ${shellWord(root)}`)
  const ids = names.split('\n').filter((name) => INSTANCE_ID.test(name))
  return ids.length === 0 ? null : `${root} still has ${ids.join(', ')}`
}
