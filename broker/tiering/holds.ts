// Holds deletions for a bucket that is newer than the metadata. controller/restore-hold.ts serves these requests.

import { alterConfigs } from '../../client/admin/configs.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { Task } from '../../host/scheduling/task.ts'
import { ROLLBACK, rollbackUpTo, UNCONFIRMED, unconfirmedRestore } from '../metadata/restore-progress.ts'
import { messageOf, type TieringContext } from './context.ts'
import { renewalMs } from './ownership.ts'
import { markerOf, type RestorePoint } from './points/snapshot-store.ts'

const CATCH_UP_MS = 5000
const RETRY_MS = 100
/** It sorts before every marker. */
const NO_MARKER = '0'

/** Resolves when the hold is committed, and this node has it. `client` acts as the broker. */
export async function holdForAdoption(context: TieringContext, client: KafkaClient, marker: string): Promise<void> {
  await request(context, client, rollbackUpTo(marker)).catch((error: unknown) => {
    throw new Error(`the bucket is not adopted until the controller holds deletions: ${messageOf(error)}`)
  })
  context.host.logger.warn('the bucket is being adopted; nothing is deleted until you run milena backups confirm')
}

/**
 * After a metadata rollback every point counts as inherited. Without a limit, the new ones would never be thinned out.
 */
export async function limitInherited(context: TieringContext, client: KafkaClient, points: readonly RestorePoint[]) {
  if (unconfirmedRestore(context.metadata.image.configs) !== ROLLBACK) return
  await request(context, client, markerOf(points.at(-1)?.key ?? '') || NO_MARKER)
}

/**
 * The backup coordinator adopts the bucket only after the replicas have begun to apply retention. So a node with
 * milena.remote.adopt holds its own deletions, until its cluster owns the bucket and it has the metadata of that time.
 */
export function holdUntilAdopted(context: TieringContext): Task {
  const { host, config, ownership } = context
  config.confirmation.setAdopting(true)
  const step = async (): Promise<null> => {
    await ownership.verify()
    await catchUp(context)
    if (!task.isStopped) config.confirmation.setAdopting(false)
    return null
  }
  const log = (error: unknown): void => {
    const text = 'this node deletes nothing until the bucket is adopted, or milena.remote.adopt is removed'
    host.logger.warn(text, { error: messageOf(error) })
  }
  const maxMs = Math.max(RETRY_MS, renewalMs(config))
  const task = new Task(host, step, {
    job: 'adopting the bucket',
    retry: { firstMs: RETRY_MS, maxMs },
    logFromMs: maxMs,
    log,
  })
  return task
}

async function request(context: TieringContext, client: KafkaClient, value: string): Promise<void> {
  await alterConfigs(client, { type: 'broker', name: '' }, { [UNCONFIRMED]: value })
  await catchUp(context)
}

async function catchUp({ metadata }: TieringContext): Promise<void> {
  if (!(await metadata.catchUp(CATCH_UP_MS))) throw new Error('the controller does not respond')
}
