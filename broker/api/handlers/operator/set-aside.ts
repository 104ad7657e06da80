// ListSetAside, ReadSetAside and DeleteSetAside. On the topic they need what Metadata, Fetch and DeleteRecords need.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { AUDIT_TOPIC, CATALOG_TOPIC, isReservedTopic } from '../../../../protocol/internal-topics.ts'
import { DeleteSetAside, ListSetAside, ReadSetAside } from '../../../../protocol/messages/cluster/recovery-calls.ts'
import { batchSize, viewOf } from '../../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../../protocol/records/errors.ts'
import { hasSealed } from '../../../../protocol/records/sealed.ts'
import { inClear, type LogCipher, whenKeysLoaded } from '../../../../storage/log-cipher.ts'
import type { SetAsideRecords } from '../../../../storage/set-aside/set-aside.ts'
import type { Services } from '../../services.ts'
import { type Caller, Refusal, requireOnCluster, served } from './call.ts'

/** A larger batch is returned alone. */
const MAX_READ_SIZE = 1024 * 1024

export const listSetAside = served(ListSetAside, async ({ services, access }) => {
  for (const { setAside } of services.replicas.directories) await setAside.measure()
  const entries = services.replicas.directories.flatMap(({ setAside }) => setAside.list())
  return { entries: entries.filter(({ topic }) => access.allows('describe', 'topic', topic)) }
})

export const readSetAside = served(ReadSetAside, async (caller, { id, position }) => {
  const { setAside, entry } = await find(caller, id)
  requireOnTopic(caller, 'read', entry)
  if (!Number.isSafeInteger(position) || position < 0 || position > entry.size) {
    throw new Refusal(ErrorCode.INVALID_REQUEST, `the position must be a whole number from 0 to ${entry.size}`)
  }
  const read = async () => {
    const { batches, skippedSize, nextPosition } = await setAside.read(id, position, MAX_READ_SIZE)
    const piece = { batches, damagedSize: skippedSize, nextPosition: nextPosition < 0 ? entry.size : nextPosition }
    if (!hasSealed(viewOf(batches))) return piece
    return { ...piece, ...decrypted(await cipherOf(caller.services, entry), batches, position) }
  }
  return await (position === 0 ? caller.audited([resourceOf(entry)], read) : read())
})

export const deleteSetAside = served(DeleteSetAside, async (caller, { id }) => {
  const { setAside, entry } = await find(caller, id)
  // No ACL allows Delete on a reserved topic. Audit records stay out of everybody's reach.
  if (isReservedTopic(entry.topic) && entry.topic !== AUDIT_TOPIC) requireOnCluster(caller.access, 'alter')
  else requireOnTopic(caller, 'delete', entry)
  await caller.audited([resourceOf(entry)], () => setAside.remove(id))
  return {}
})

async function find({ services, access }: Caller, id: string) {
  for (const { setAside } of services.replicas.directories) {
    await setAside.measure()
    const entry = setAside.list().find((one) => one.id === id)
    if (entry !== undefined && access.allows('describe', 'topic', entry.topic)) return { setAside, entry }
  }
  throw new Refusal(ErrorCode.RESOURCE_NOT_FOUND, 'no such records are set aside')
}

function requireOnTopic({ access }: Caller, operation: 'read' | 'delete', { topic, topicId }: SetAsideRecords): void {
  // The ACLs of the name may be meant for another topic by now.
  if (access.image.topics.byId(topicId)?.name !== topic) requireOnCluster(access, 'alter')
  if (access.check(operation, 'topic', topic)) return
  const isReserved = topic === (operation === 'read' ? CATALOG_TOPIC : AUDIT_TOPIC)
  const message = `${isReserved ? 'no client may' : 'not authorized to'} ${operation} the records of ${topic}`
  throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, message)
}

const resourceOf = ({ id, topic, partition, fromOffset, endOffset }: SetAsideRecords) => ({
  id,
  topic,
  partition,
  fromOffset,
  endOffset,
})

/** The replica may have left this broker, so there need not be a log to ask. */
async function cipherOf({ encryption, config, metadata }: Services, { topic, topicId, partition }: SetAsideRecords) {
  if (metadata.image.topics.byId(topicId) === undefined) return await encryption.ofUnknownTopic(topicId, partition)
  const owner = {
    get cipher() {
      return encryption.of({ topic, topicId, partition, config: config.logConfigFor(topic) })
    },
  }
  await whenKeysLoaded(owner)
  return owner.cipher
}

/** Ends behind a batch that is not authentic, and reports it as damage. Throws KeyUnavailable. */
function decrypted(cipher: LogCipher | null, stored: Uint8Array, start: number) {
  const clear: Uint8Array[] = []
  for (let end = 0; end < stored.length;) {
    const bytes = stored.subarray(end, end + batchSize(viewOf(stored), end))
    end += bytes.length
    try {
      clear.push(inClear(cipher, { bytes, view: viewOf(bytes), position: 0 }).bytes)
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error
      return { batches: Buffer.concat(clear), damagedSize: bytes.length, nextPosition: start + end }
    }
  }
  return { batches: Buffer.concat(clear) }
}
