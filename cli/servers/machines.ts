// The jobs that change a cluster's machines. Each checks that it is the right job, changes the plan, and applies it.

import { CommandFailure, ExitCode } from '../failure.ts'
import { nodeNamed, type Place, withLeaving, withPlace } from '../init/plan.ts'
import { apply, readServers } from './apply.ts'
import type { Job } from './job.ts'
import { drain, serviceOn, warnOfSetAside } from './removal.ts'
import { Service } from './service.ts'

/** The node begins empty where its data is missing, and copies it from the others. */
export async function replaceMachine(job: Job, id: number, place?: Place): Promise<void> {
  const { directory, context } = job
  const old = nodeNamed(directory.plan, id)
  if (directory.plan.nodes.length === 1) {
    const hint = 'Restore its data from a backup, and run milena servers apply or move.'
    throw new CommandFailure('a single node has no other node to copy from', ExitCode.FAILED, hint)
  }
  const plan = withPlace(directory.plan, id, place ?? old)
  const { host } = nodeNamed(plan, id)
  const givenUp = host === old.host ? undefined : await serviceOn(job, old)
  if (givenUp?.isRunning) {
    const hint = 'To give up a machine that works, add a node and remove this one, which moves its replicas first.'
    throw new CommandFailure(`${givenUp} is running`, ExitCode.FAILED, hint)
  }
  givenUp?.takeEdits()
  directory.plan = plan
  const services = await readServers(job)
  if (host !== old.host && services.some(({ node, hasData }) => node.id === id && hasData)) {
    throw new CommandFailure(`${host} has data of node ${id}; for a new address, use milena servers move`)
  }
  await context.confirm(`Is the data of node ${id} that ${host} lacks gone for good?`)
  await givenUp?.disable()
  await apply(job, { lostId: id })
}

export async function moveNode(job: Job, id: number, place: Place): Promise<void> {
  const { directory } = job
  directory.plan = withPlace(directory.plan, id, place)
  const service = await new Service(job, nodeNamed(directory.plan, id)).inspect()
  if (!service.hasData) {
    const hint = 'Check the address and the disk. For a new machine, use milena servers replace.'
    throw new CommandFailure(`${place.host} does not have the data of node ${id}`, ExitCode.FAILED, hint)
  }
  await apply(job)
}

export async function removeNode(job: Job, id: number, throttle?: number): Promise<void> {
  const { directory, context } = job
  const { nodes, lastRemovedId = 0 } = directory.plan
  const hasBegun = id <= lastRemovedId && !nodes.some((node) => node.id === id)
  if (!hasBegun) {
    directory.plan = withLeaving(directory.plan, id)
    await serviceOn(job, directory.plan.leaving!)
    await readServers(job)
    await warnOfSetAside(job, id)
    await context.confirm(`Move all replicas off node ${id}, and remove it from the cluster?`)
    // The plan is saved only after the drain, so that a node which cannot be drained stays.
    await drain(job, id, throttle)
  }
  await apply(job)
}
