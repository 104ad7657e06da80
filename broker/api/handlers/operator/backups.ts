// The calls of protocol/messages/cluster/backup-calls.ts. All but the status need Alter on the cluster, and those that
// change something are audited.

import { ClientError } from '../../../../client/errors.ts'
import { StoreError } from '../../../../host/object-store.ts'
import { BackupError, type BackupRequest, NoSuchPoint, redacted } from '../../../../protocol/backups.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { BACKUP_CALLS, RestoreQueue, RestoreTopic } from '../../../../protocol/messages/cluster/backup-calls.ts'
import { CatalogUnavailable } from '../../../coordinator/catalog/entries.ts'
import type { Backups } from '../../../tiering/operations/backups.ts'
import type { Services } from '../../services.ts'
import { Refusal, requireOnCluster, served } from './call.ts'
import { confirmRestore, pendingDeletions } from './confirm-restore.ts'

const asJson = (result: unknown) => ({ json: Buffer.from(JSON.stringify(result)) })

function serve(
  kind: keyof typeof BACKUP_CALLS,
  operation: (services: Services, request: BackupRequest) => Promise<unknown>,
) {
  return served(BACKUP_CALLS[kind], async ({ services, access, audited }, { point, topic, ...cursor }) => {
    requireOnCluster(access, 'alter')
    const run = () => operation(services, { point, topic, cursor }).catch(refuse)
    return asJson(await (kind === 'take' || kind === 'startOver' || kind === 'confirm' ? audited([], run) : run()))
  })
}

function backupsOf({ tiering }: Services): Backups {
  return tiering?.backups ?? refuseWithoutBucket()
}

const restoresOf = ({ tiering }: Services) => tiering?.restores ?? refuseWithoutBucket()

function refuseWithoutBucket(): never {
  throw new Refusal(ErrorCode.INVALID_REQUEST, 'there is no bucket; set milena.backup.enable and milena.remote.url')
}

function refuse(error: unknown): never {
  if (error instanceof NoSuchPoint) throw new Refusal(ErrorCode.RESOURCE_NOT_FOUND, error.message)
  if (error instanceof BackupError) throw new Refusal(ErrorCode.INVALID_REQUEST, error.message)
  const isExpected = error instanceof StoreError || error instanceof CatalogUnavailable || error instanceof ClientError
  throw isExpected ? new Refusal(ErrorCode.KAFKA_STORAGE_ERROR, error.message) : error
}

/** Under a new name other ACLs apply to the records, so the caller must be one who may read them. */
const serveRestoreTopic = served(RestoreTopic, async ({ services, access, audited }, request) => {
  const { topic, name, point, validateOnly } = request
  requireOnCluster(access, 'alter')
  const mayCreate = access.allowsCluster('create') || access.check('create', 'topic', name)
  if (!mayCreate || !access.check('read', 'topic', topic)) {
    const denied = mayCreate ? `read the topic ${topic}` : `create the topic ${name}`
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `not authorized to ${denied}`)
  }
  const run = () => restoresOf(services).begin(request).catch(refuse)
  return asJson(await (validateOnly ? run() : audited([{ topic: name, from: topic, point: point ?? 'newest' }], run)))
})

/** The queue keeps its project, its policies and its denials, so the caller gains no access to its jobs. */
const serveRestoreQueue = served(RestoreQueue, async ({ services, access, audited }, request) => {
  const { queue, name, point, validateOnly } = request
  requireOnCluster(access, 'alter')
  const run = () => restoresOf(services).begin(request).catch(refuse)
  const resource = { queue: name ?? queue, from: queue, point: point ?? 'newest' }
  return asJson(await (validateOnly ? run() : audited([resource], run)))
})

export const backupCalls = [
  serveRestoreTopic,
  serveRestoreQueue,
  serve('progress', (services, { topic = null }) => restoresOf(services).progress(topic)),
  served(BACKUP_CALLS.status, async ({ services, access }) => {
    const status = (await services.tiering?.backups?.status()) ?? null
    return asJson(status === null || access.allowsCluster('alter') ? status : redacted(status, () => false))
  }),
  serve('list', (services, request) => backupsOf(services).list(request)),
  serve('describe', (services, request) => backupsOf(services).describe(request)),
  serve('saved', async ({ tiering }, { topic = null }) => (await tiering?.backups?.saved(topic)) ?? null),
  serve('verify', (services, request) => backupsOf(services).browser.verify(request)),
  serve('take', (services) => backupsOf(services).take()),
  serve('startOver', (services) => backupsOf(services).startOver()),
  serve('pending', pendingDeletions),
  serve('confirm', confirmRestore),
]
