// Warns when a command succeeds, but the cluster holds back the deletions that it should lead to.

import type { ConfigChanges, ConfigResource } from '../../client/admin/configs.ts'
import { suspensionOf } from '../../client/admin/holds.ts'
import { HOLD_REASONS } from '../../protocol/messages/cluster/describe-holds.ts'
import type { Context } from '../context.ts'

const DELETING_CONFIG = /retention|cleanup\.policy|compaction|limit\.storage|delete\.on\.disable/
const ENDS: Readonly<Record<string, string>> = HOLD_REASONS

export async function warnOfHeldLimits(context: Context, { type, name }: ConfigResource, changes: ConfigChanges) {
  if (type !== 'topic' && type !== 'broker') return
  if (!Object.keys(changes).some((key) => DELETING_CONFIG.test(key))) return
  await warnIfHeld(context, type === 'topic' ? name : '', 'automatic deletions are held back')
}

/** For a deletion of records or topics, which frees the disks of the replicas at once. */
export function warnOfKeptCopies(context: Context): Promise<void> {
  return warnIfHeld(context, '', 'any encryption keys and copies in the bucket are kept')
}

async function warnIfHeld(context: Context, topic: string, effect: string): Promise<void> {
  const { reason, error } = await suspensionOf(await context.kafka(), topic)
  if (error !== null) context.output.warn(`it is unknown whether deletions are held back: ${error.message}`)
  if (reason !== null) context.output.warn(`${effect} until ${ENDS[reason] ?? `the hold '${reason}' ends`}`)
}
