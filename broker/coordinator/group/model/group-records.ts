// Encodes and decodes the records of `__consumer_offsets`. A key begins with its type (int16), and a value with its
// version. The versions are those that Kafka 4.4 writes: 3 for GroupMetadataValue, and 4 for OffsetCommitValue. An
// offset gets version 1 if the client gave a retention, which later versions cannot store, and version 3 if its topic
// has no id. While old clients are served, `oldReadersFormat` replaces version 4.
//
//   type  0, 1  an offset of a group          3 … 8, 16   consumer groups (KIP-848)
//         2     a classic group              10 … 15      share groups (KIP-932)
//                                            17 … 23      streams groups (KIP-1071)

import type { LogFields } from '../../../../host/host.ts'
import { MalformedRequest } from '../../../../protocol/errors.ts'
import { GroupMetadataKey, GroupMetadataValue } from '../../../../protocol/messages/group-state/classic-groups.ts'
import { groupRecords } from '../../../../protocol/messages/group-state/group-records.ts'
import {
  LegacyOffsetCommitKey,
  LegacyOffsetCommitValue,
  OffsetCommitKey,
  OffsetCommitValue,
} from '../../../../protocol/messages/group-state/offsets.ts'
import { Reader } from '../../../../protocol/reader.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { RecordFormat } from '../../runtime/state-machine.ts'

export interface OffsetRecord {
  readonly kind: 'offset'
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  /** The value is null in a tombstone. */
  readonly value: OffsetCommitValue | null
}

export interface GroupMetadataRecord {
  readonly kind: 'group'
  readonly groupId: string
  /** The value is null in a tombstone. */
  readonly value: GroupMetadataValue | null
}

/** The decoded records of KIP-848 groups, discriminated by `type`. */
export type ConsumerRecord = Extract<(typeof groupRecords)['record'], { type: `ConsumerGroup${string}` }> & {
  readonly kind: 'consumer'
}

/** The decoded records of share groups (KIP-932). */
export type ShareGroupRecord = Extract<(typeof groupRecords)['record'], { type: `ShareGroup${string}` }> & {
  readonly kind: 'share'
}

/** The decoded records of streams groups (KIP-1071). */
export type StreamsRecord = Extract<(typeof groupRecords)['record'], { type: `StreamsGroup${string}` }> & {
  readonly kind: 'streams'
}

type ModernRecord = ConsumerRecord | ShareGroupRecord | StreamsRecord
type ModernRecordOf<Type extends ModernRecord['type']> = Extract<ModernRecord, { type: Type }>

export type GroupRecord = OffsetRecord | GroupMetadataRecord | ModernRecord

const GROUP_METADATA_VERSION = 3

export const groupRecordFormat: RecordFormat<GroupRecord> = {
  baseSequence: 0,

  encode(record) {
    if (isModern(record)) return groupRecords.encode(record)
    if (record.kind === 'group') {
      const key = withPrefix(GroupMetadataKey.apiKey, GroupMetadataKey.encodeBytes({ group: record.groupId }, 0))
      if (record.value === null) return { key, value: null }
      const value = GroupMetadataValue.encodeBytes(record.value, GROUP_METADATA_VERSION)
      return { key, value: withPrefix(GROUP_METADATA_VERSION, value) }
    }
    const { groupId, topic, partition } = record
    const key = withPrefix(OffsetCommitKey.apiKey, OffsetCommitKey.encodeBytes({ group: groupId, topic, partition }, 0))
    if (record.value === null) return { key, value: null }
    const version = offsetCommitVersion(record.value)
    return { key, value: withPrefix(version, OffsetCommitValue.encodeBytes(record.value, version)) }
  },

  decode(key, value) {
    const type = prefixOf(key)
    if (type === GroupMetadataKey.apiKey) {
      const { group } = GroupMetadataKey.decode(key.subarray(PREFIX_SIZE), 0)
      return { kind: 'group', groupId: group, value: value === null ? null : decodeValue(GroupMetadataValue, value) }
    }
    if (type === OffsetCommitKey.apiKey) {
      const { group, topic, partition } = OffsetCommitKey.decode(key.subarray(PREFIX_SIZE), 0)
      const offset = value === null ? null : decodeOffset(value)
      return { kind: 'offset', groupId: group, topic, partition, value: offset }
    }
    if (type === LegacyOffsetCommitKey.apiKey) return decodeLegacyOffset(key, value)
    return decodeModern(key, value)
  },

  describe(key): LogFields {
    return { type: key.length < PREFIX_SIZE ? 'none' : prefixOf(key) }
  },
}

const TRAILER_VERSION = 0
const TRAILER_SIZE = 17

/**
 * Lag monitors of Kafka 2 and 3, such as Burrow, skip offsets of version 4. This format writes version 3, followed by a
 * trailer with the topic id. Other readers ignore the bytes after a value.
 */
export const oldReadersFormat: RecordFormat<GroupRecord> = {
  ...groupRecordFormat,

  encode(record) {
    if (record.kind !== 'offset' || record.value === null || offsetCommitVersion(record.value) < 4) {
      return groupRecordFormat.encode(record)
    }
    // Version 3 has no place for the tagged field with which a mirror marks its copies.
    if (record.value.unknownTaggedFields !== undefined) return groupRecordFormat.encode(record)
    const { key, value } = groupRecordFormat.encode({ ...record, value: { ...record.value, topicId: ZERO_UUID } })
    const topicId = Buffer.from(record.value.topicId, 'base64url')
    return { key, value: Buffer.concat([value!, Uint8Array.of(TRAILER_VERSION), topicId]) }
  },
}

function decodeOffset(value: Uint8Array): OffsetCommitValue {
  if (prefixOf(value) !== 3) return decodeValue(OffsetCommitValue, value)
  const reader = new Reader(value.subarray(PREFIX_SIZE))
  const offset = OffsetCommitValue.decode(reader, 3)
  const hasTrailer = reader.remaining === TRAILER_SIZE && reader.int8() === TRAILER_VERSION
  return hasTrailer ? { ...offset, topicId: reader.uuid() } : offset
}

export function groupTombstone(groupId: string): GroupMetadataRecord {
  return { kind: 'group', groupId, value: null }
}

export function offsetTombstone(groupId: string, topic: string, partition: number): OffsetRecord {
  return { kind: 'offset', groupId, topic, partition, value: null }
}

/** Builds a record of a consumer, share or streams group as Kafka 4.4 writes it. A null value makes a tombstone. */
export function modernRecord<Type extends ModernRecord['type']>(
  type: Type,
  key: ModernRecordOf<Type>['key'],
  value: ModernRecordOf<Type>['value'],
): ModernRecordOf<Type> {
  // The signature ensures that the key and the value match the type, but the compiler cannot infer that here.
  const record = { type, version: value === null ? -1 : 0, key, value } as StateRecord
  return kindOf(record) as ModernRecordOf<Type>
}

const PREFIX_SIZE = 2

function withPrefix(prefix: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(PREFIX_SIZE + body.length)
  bytes[0] = prefix >> 8
  bytes[1] = prefix
  bytes.set(body, PREFIX_SIZE)
  return bytes
}

function prefixOf(bytes: Uint8Array): number {
  if (bytes.length < PREFIX_SIZE) throw new MalformedRequest(`a record's key or value of ${bytes.length} bytes`)
  return ((bytes[0]! << 24) >> 16) | bytes[1]!
}

function decodeValue<T>(
  message: { supports(version: number): boolean; decode(bytes: Uint8Array, version: number): T },
  value: Uint8Array,
): T {
  const version = prefixOf(value)
  if (!message.supports(version)) throw new MalformedRequest(`a record of unknown version ${version}`)
  // The value is copied, because decoded byte fields are views and the read buffer is reused.
  return message.decode(new Uint8Array(value.subarray(PREFIX_SIZE)), version)
}

/** The value is copied, because decoded byte fields are views and the read buffer is reused. */
function decodeModern(key: Uint8Array, value: Uint8Array | null): GroupRecord | null {
  const record = groupRecords.decode(key, value === null ? null : new Uint8Array(value))
  return record === undefined ? null : kindOf(record)
}

type StateRecord = (typeof groupRecords)['record']

function kindOf(record: StateRecord): GroupRecord | null {
  if (isOf('ConsumerGroup', record)) return { kind: 'consumer', ...record }
  if (isOf('ShareGroup', record)) return { kind: 'share', ...record }
  return isOf('StreamsGroup', record) ? { kind: 'streams', ...record } : null
}

function isOf<Prefix extends string>(
  prefix: Prefix,
  record: StateRecord,
): record is Extract<StateRecord, { type: `${Prefix}${string}` }> {
  return record.type.startsWith(prefix)
}

function isModern(record: GroupRecord): record is ModernRecord {
  return record.kind !== 'group' && record.kind !== 'offset'
}

function decodeLegacyOffset(key: Uint8Array, value: Uint8Array | null): OffsetRecord {
  const { group, topic, partition } = LegacyOffsetCommitKey.decode(key.subarray(PREFIX_SIZE), 0)
  if (value === null) return offsetTombstone(group, topic, partition)
  const { offset, metadata, commitTimestamp } = decodeValue(LegacyOffsetCommitValue, value)
  const current: OffsetCommitValue = {
    offset,
    leaderEpoch: -1,
    metadata,
    commitTimestamp,
    expireTimestamp: -1n,
    topicId: ZERO_UUID,
  }
  return { kind: 'offset', groupId: group, topic, partition, value: current }
}

function offsetCommitVersion(value: OffsetCommitValue): number {
  if (value.expireTimestamp !== -1n) return 1
  return value.topicId === ZERO_UUID ? 3 : 4
}
