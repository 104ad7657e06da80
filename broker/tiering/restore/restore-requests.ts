// Hands the restore of a topic or a queue to the backup coordinator, which alone drops points. The controller creates
// the topic only in the leader epoch in which the backup coordinator has chosen the point. So every successor sees
// the topic in its metadata, and keeps the point for it.

import { ClientError } from '../../../client/errors.ts'
import { Retries } from '../../../client/retries.ts'
import { StoreError } from '../../../host/object-store.ts'
import {
  BackupError,
  NoSuchPoint,
  type QueueRestore,
  type RestoredQueue,
  type RestoredTopic,
  type TopicRestore,
} from '../../../protocol/backups.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { bytes, versions } from '../../../protocol/schema.ts'
import { backupCoordinatorEpochOf, type NewDownload } from '../../metadata/restore-progress.ts'
import { privateCall } from '../../network/peers/private-calls.ts'
import type { BackupCoordinator } from '../backup-coordinator.ts'
import { messageOf } from '../context.ts'
import { type QueueRestoreParts, restoreQueue } from './queue-restore.ts'
import { createFromPoint } from './topic-restore.ts'

type Request = TopicRestore | QueueRestore
type Restored = RestoredTopic | RestoredQueue

/** The request is a Request, and the response an Outcome. */
const BeginRestore = {
  ...privateCall('BeginRestore', versions(0, 0, { flexible: 0 }), { json: bytes() }, { json: bytes() }),
  lane: 'BeginRestore',
  mayBeRelayed: false,
}

/** A search for a topic reads every point. */
const CALL_TIMEOUT_MS = 1_260_000
const NEW_COORDINATOR_MS = 20_000
const CATCH_UP_MS = 5000

const FAILURES = {
  noPoint: (message: string) => new NoSuchPoint(message),
  refused: (message: string) => new BackupError(message),
  failed: (message: string) => new StoreError('failed', message),
}

/** null: the node is not the backup coordinator, or has ceased to be. */
type Outcome = Restored | { failure: keyof typeof FAILURES; message: string } | null

const encode = (value: Request | Outcome) => ({ json: Buffer.from(JSON.stringify(value)) })
const decode = ({ json }: { json: Uint8Array }) => JSON.parse(Buffer.from(json).toString())

export class RestoreRequests {
  readonly #parts: QueueRestoreParts
  readonly #backupCoordinator: () => BackupCoordinator | null

  /** A rehearsal has no backup coordinator. */
  constructor(parts: QueueRestoreParts, backupCoordinator: () => BackupCoordinator | null) {
    this.#parts = parts
    this.#backupCoordinator = backupCoordinator
    parts.context.calls.serve(BeginRestore, async (request) => encode(await this.#beginHere(decode(request))))
  }

  /** Resolves once the topic exists. Rejects as `createFromPoint`, or with CatalogUnavailable. */
  async begin(request: Request): Promise<Restored> {
    const { host, catalog, calls, metadata } = this.#parts.context
    if (request.validateOnly || !catalog.exists) {
      const planned = await this.#create({ ...request, validateOnly: true }, null)
      if (request.validateOnly) return planned
      await catalog.write([])
    }
    let retries: Retries | undefined
    do {
      const response = await calls.toLeader(CATALOG_TOPIC, 0, BeginRestore, encode(request), CALL_TIMEOUT_MS)
      const outcome: Outcome = response && decode(response)
      retries ??= new Retries(host, NEW_COORDINATOR_MS)
      if (outcome === null) continue
      if ('failure' in outcome) throw FAILURES[outcome.failure](outcome.message)
      // As after CreateTopics, the broker that responds knows the topic.
      await metadata.catchUp(CATCH_UP_MS)
      return outcome
    } while (await retries.wait())
    throw new BackupError(`the leader of ${CATALOG_TOPIC} is down, or has no bucket`)
  }

  #create(request: Request, keeper: NewDownload['keeper']): Promise<Restored> {
    return 'queue' in request ? restoreQueue(this.#parts, request) : createFromPoint(this.#parts, request, keeper)
  }

  async #beginHere(request: Request): Promise<Outcome> {
    const { catalog, config, metadata } = this.#parts.context
    const { nodeId } = config
    const epoch = backupCoordinatorEpochOf(metadata.image, nodeId)
    if (epoch === null || !catalog.isLeader) return null
    const create = () => this.#create(request, { nodeId, epoch })
    try {
      return await (this.#backupCoordinator()?.holdingPoints(create) ?? create())
    } catch (error) {
      if (error instanceof ClientError) await metadata.catchUp(CATCH_UP_MS)
      if (backupCoordinatorEpochOf(metadata.image, nodeId) !== epoch) return null
      const failure = error instanceof NoSuchPoint ? 'noPoint' : error instanceof BackupError ? 'refused' : 'failed'
      return { failure, message: messageOf(error) }
    }
  }
}
