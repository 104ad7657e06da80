// Applies the file of milena.resources.file while a node starts. Every node of a cluster may do so at the same time:
// one that loses a race is refused, compares again, and finds the change made.
//
// The cluster may have moved away from a file that was applied before, which must not keep a node from restarting. So
// a refusal is logged and the rest of the file is applied, except where `stopsStart` holds.

import { BROKER, type LocalClient, type ServicePort } from '../../../broker/api/service-port.ts'
import { CatalogUnavailable } from '../../../broker/coordinator/catalog/entries.ts'
import { ClientError, invalidArgument } from '../../../client/errors.ts'
import { readConfigFile } from '../../../host/config-file.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { abortable, within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import { CommonError, unavailable } from '../../errors.ts'
import { clientFailure } from '../../http/client-failure.ts'
import type { RunningParts } from '../route-table.ts'
import { compare } from './compare.ts'
import { type ResourceFile, readResourceFile } from './file.ts'
import { localRest } from './local-rest.ts'
import { type Mistake, type Path, ResourceFileError } from './mistakes.ts'
import { describeChange, type Plan, type RestApi, statusOf, type Target } from './plan.ts'

const MAX_FILE_SIZE = 1024 * 1024
const RETRY = { firstMs: 100, maxMs: 5_000 }
const CATCH_UP_MS = 5_000
/** After this time the node serves anyway, because the nodes that the file waits for may stay away. */
const MAX_WAIT_MS = 30_000
const JOB = 'applying the resource file'

export interface StartingNode {
  readonly services: ServicePort
  readonly localClient: LocalClient
  /** null without a REST listener. */
  readonly service: RunningParts | null
  readonly isSingleNode: boolean
  /** The log directories were empty at this start. */
  readonly isNew: boolean
  readonly shutdownHooks: (() => void | Promise<void>)[]
  /** Aborts the start. */
  readonly signal: AbortSignal | undefined
}

export const isFileError = (error: unknown): error is Error =>
  error instanceof ResourceFileError || error instanceof DiskError

/** Throws an error for which `isFileError` holds. */
export const readAtStart = (host: Host, path: string): ResourceFile =>
  readResourceFile(path, {
    environment: host.environment ?? {},
    readFile: (name) => readConfigFile(host, name, MAX_FILE_SIZE),
  })

/** Resolves when the file is applied, or is left to the background. Rejects with ResourceFileError. */
export async function applyAtStart(file: ResourceFile, node: StartingNode): Promise<void> {
  const { timers, logger, failures } = node.services.host
  const stop = new AbortController()
  node.shutdownHooks.push(() => stop.abort())
  let lastReason = 'the cluster is slow to respond'
  /** null before the first attempt has ended. A later one repeats only what these refusals have held up. */
  let refusals: readonly Mistake[] | null = null
  const attempt = async (): Promise<void> => {
    const plan = await planFor(file, node, stop.signal)
    if (plan.mistakes.all.some((mistake) => stopsStart(mistake, file, node))) plan.mistakes.throwIfAny()
    await makeChanges(plan, node.services, (path) => refusals === null || isHeldUp(path, refusals))
    if (refusals === null) for (const note of plan.notes) logger.warn(`unlike in the resource file, ${note}`)
    refusals = plan.mistakes.all
    plan.mistakes.throwIfAny()
    logger.info('the resource file is applied', { path: file.name })
  }
  const isFatal = (error: unknown): boolean =>
    !(error instanceof ResourceFileError) || error.mistakes.some((mistake) => stopsStart(mistake, file, node))
  const isRetried = (error: unknown): boolean => {
    if (stop.signal.aborted || !(error instanceof Error)) return false
    // The refusal of a node that has lost a race does not occur a second time.
    const isNewRefusal = error instanceof ResourceFileError && error.message !== lastReason
    lastReason = error.message
    if (!isTemporary(error, node) || (error instanceof ResourceFileError && isFatal(error))) return isNewRefusal
    failures?.repeated(JOB, error, RETRY.maxMs)
    return true
  }
  const applying = retry(node.services.host, { ...RETRY, isRetried, signal: stop.signal }, attempt)
    .catch((error: unknown) => {
      if (isFatal(error)) throw error
      logger.error('a part of the resource file is refused, and the rest is applied', { reason: lastReason })
    })
    .then(() => true)
  if (await abortable(within(timers, MAX_WAIT_MS, applying, false), node.signal)) return
  logger.warn('the resource file is not applied yet; the node serves, and keeps trying', { reason: lastReason })
  applying.catch((error: unknown) => {
    if (!stop.signal.aborted) logger.error('the resource file cannot be applied', { error })
  })
}

async function planFor(file: ResourceFile, { services, localClient, service }: StartingNode, signal: AbortSignal) {
  let rest: Promise<RestApi> | undefined
  const target: Target = {
    kafka: async () => localClient.as({ ...BROKER, confirm: () => signal.throwIfAborted() }),
    async rest() {
      if (service === null) throw invalidArgument('this needs the REST API; set milena.service.listeners')
      rest ??= localRest(service, signal)
      return await rest
    },
  }
  await services.metadata.catchUp(CATCH_UP_MS)
  return await compare(file, target)
}

async function makeChanges(plan: Plan, { host, config }: ServicePort, isDue: (path: Path) => boolean): Promise<void> {
  for (const change of plan.changes) {
    if (!isDue(change.path) || isHeldUp(change.path, plan.mistakes.all)) continue
    // Newer metadata may have a longer retention than the file, or a topic that seems to be missing.
    if (!config.confirmation.mayDelete('state of unknown topics')) {
      throw unavailable('The metadata may be outdated, and is not confirmed yet.')
    }
    const fields = { change: describeChange(change) }
    if (change.losesRecords)
      host.logger.warn('a declared change is left to milena apply: it would lose records', fields)
    else if (await plan.make(change)) host.logger.info('a declared change is made', fields)
  }
}

/** Topics and users are independent, but queues and schedules refer to queues, and a user must not lack its ACLs. */
function isHeldUp([list, index]: Path, refusals: readonly Mistake[]): boolean {
  return refusals.some(({ path: [refusedList, refusedIndex = index] = [] }) => {
    if (list === 'schedules' && refusedList === 'queues') return true
    if (list !== refusedList) return list === 'users' && refusedList === 'acls'
    return list === 'queues' || list === 'acls' || index === refusedIndex
  })
}

/**
 * A node must not serve without a declared ACL. A new single node has no data to serve, and its refusals are mistakes
 * in the file. A topic with `create_only` may come from KAFKA_CREATE_TOPICS, which never stops a start.
 */
function stopsStart({ path: [list, index] = [], cause }: Mistake, file: ResourceFile, node: StartingNode): boolean {
  if (isTemporary(cause, node)) return false
  if (list === 'topics' && file.resources.topics?.[Number(index)]?.create_only) return false
  return list === 'acls' || (node.isNew && node.isSingleNode)
}

function isTemporary(error: unknown, node: StartingNode): boolean {
  if (error instanceof ResourceFileError) return error.mistakes.some(({ cause }) => isTemporary(cause, node))
  if (error instanceof CatalogUnavailable || error instanceof KeyUnavailable) return true
  if (error instanceof CommonError) return error.reason === 'unavailable'
  // More brokers may register.
  if (error instanceof ClientError && error.errorCode === ErrorCode.INVALID_REPLICATION_FACTOR)
    return !node.isSingleNode
  const status = statusOf(error instanceof ClientError ? clientFailure(error) : error)
  return status === 429 || status === 503
}
