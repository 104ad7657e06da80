// Finds instances by name, and waits for their changes.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { duration } from '../../options.ts'
import { RestFailure } from '../../rest/http.ts'
import { type RestClient, restClient } from '../../rest/rest-client.ts'

const PAGE_SIZE = 50
const POLL_MS = { first: 50, last: 1000 }
/** Above the two minutes after which the service gives up a creation. */
const DEFAULT_TIMEOUT_MS = 300_000

export interface InstanceRef {
  readonly rest: RestClient
  readonly instance: Instance
  readonly path: string
}

export interface WaitOptions {
  readonly wait: boolean
  readonly timeout?: number
}

export const withWaiting = (command: Command): Command =>
  command
    .option('--no-wait', 'Return as soon as the change has begun')
    .option('--timeout <duration>', 'When to exit with 3; the change itself continues (default: 5m)', duration)

export async function listInstances(rest: RestClient, filter: Readonly<Record<string, string | boolean>> = {}) {
  const path = `${await rest.projectPath()}/instances`
  const all: Instance[] = []
  for (;;) {
    const query = { ...filter, offset: all.length, limit: PAGE_SIZE }
    const { instances } = await rest.call<{ instances: Instance[] }>('GET', path, { query })
    all.push(...instances)
    if (instances.length < PAGE_SIZE) return all
  }
}

export async function instanceNamed(rest: RestClient, name: string): Promise<Instance | undefined> {
  return (await listInstances(rest, { name, exact_match_name: true })).find((one) => one.name === name)
}

export async function findInstance(context: Context, nameOrId: string): Promise<InstanceRef> {
  const rest = await restClient(context)
  const instance =
    (await instanceNamed(rest, nameOrId)) ??
    (await listInstances(rest, { instance_id: nameOrId })).find((one) => one.instance_id === nameOrId)
  if (instance === undefined) {
    const hint = 'milena instances list shows the instances of the project.'
    throw new CommandFailure(`there is no instance named '${nameOrId}'`, ExitCode.NOT_FOUND, hint)
  }
  return { rest, instance, path: `${await rest.projectPath()}/instances/${instance.instance_id}` }
}

export const statusText = ({ status, status_reason: reason }: Instance): string =>
  reason === undefined ? status : `${status}: ${reason}`

/** Resolves to the instance when it has one of the statuses, and to null when it no longer exists. */
export async function awaitStatus(
  context: Context,
  { rest, path }: Omit<InstanceRef, 'instance'>,
  statuses: readonly string[],
  { timeout = DEFAULT_TIMEOUT_MS }: WaitOptions,
): Promise<Instance | null> {
  const interruption = context.interruption()
  const endMs = performance.now() + timeout
  for (let pollMs = POLL_MS.first; ; pollMs = Math.min(POLL_MS.last, pollMs * 1.3)) {
    const instance = await rest.call<Instance>('GET', path).catch((error: unknown) => {
      if (error instanceof RestFailure && error.status === 404) return null
      throw error
    })
    if (instance === null || statuses.includes(instance.status)) return instance
    const state = `the instance ${instance.name} is ${statusText(instance)}`
    const hint = `The change goes on. See it with: milena instances describe ${instance.name}`
    if (interruption.aborted) throw new CommandFailure(`interrupted; ${state}`, ExitCode.INTERRUPTED, hint)
    if (performance.now() >= endMs) throw new CommandFailure(`the time is up; ${state}`, ExitCode.UNREACHABLE, hint)
    context.output.progress(`${instance.name}: ${statusText(instance)}`)
    await sleep(pollMs)
  }
}

export async function awaitRunning(context: Context, target: Omit<InstanceRef, 'instance'>, options: WaitOptions) {
  const instance = await awaitStatus(context, target, ['RUNNING', 'CREATEFAILED'], options)
  if (instance === null) throw new CommandFailure('the instance has been deleted meanwhile', ExitCode.NOT_FOUND)
  if (instance.status === 'RUNNING') return instance
  const hint = `It counts towards the quota until it is removed: milena instances delete ${instance.name}`
  throw new CommandFailure(`the instance ${instance.name} is ${statusText(instance)}`, ExitCode.FAILED, hint)
}
