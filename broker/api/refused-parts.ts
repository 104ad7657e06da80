// Finds the parts of a response that refuse a client, with the topic or the group that each concerns. It runs only
// for a response in which metrics/error-counts.ts has met such an error. That may be one among thousands of partitions,
// so a part without an error has to cost little.

import type { Api } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import type { Fields } from '../../protocol/field.ts'
import { isRefusingCode } from '../../protocol/refusal-kinds.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { Refusal } from '../network/clients/refusal-streaks.ts'

/** A response can refuse a million partitions. */
const MAX_REFUSALS = 16
/** The resource types of the APIs for configs. */
const CONFIG_RESOURCES: Readonly<Record<number, 'topic' | 'group'>> = { 2: 'topic', 32: 'group' }
const TOPIC_ERROR = /TOPIC|PARTITION/
/** Which of the two a fenced producer gets depends on the API and its version. */
const FENCING_ERRORS: readonly number[] = [ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH]
/** Their POLICY_VIOLATION says which limit is reached. Other messages may repeat what the client has sent. */
const LIMITED_APIS: readonly string[] = ['Produce', 'CreateTopics', 'CreatePartitions']

type Struct = Readonly<Record<string, unknown>>
type Subject = Refusal['subject']

export interface RefusedCall {
  readonly api: Api
  readonly image: MetadataImage
  /** The group that the request names; null if it names none. */
  readonly groupId: string | null
  readonly transactionalId: string | null
  /** Nodes ask each other for things that have moved or are gone, so only what keeps one out of the cluster counts. */
  readonly isFromNode: boolean
}

/** The partitions of a topic that have the same error count once. */
export function refusedParts(call: RefusedCall, response: object): Iterable<Refusal> {
  const { api, image, groupId, transactionalId, isFromNode } = call
  const found = new Map<string, Refusal>()
  /** The part that is being visited, and before it those that contain it. */
  const path: Struct[] = []
  const note = (code: unknown): void => {
    if (typeof code !== 'number' || !isRefusingCode(code)) return
    if (isFromNode && api.name !== 'BrokerRegistration' && code !== ErrorCode.INCONSISTENT_CLUSTER_ID) return
    if (transactionalId && FENCING_ERRORS.includes(code)) {
      const subject = { type: 'other', name: `transactional id ${JSON.stringify(transactionalId)}` } as const
      found.set('fenced', { of: 'producer', reason: 'PRODUCER_FENCED', subject })
      return
    }
    const topicOrGroup = path.reduceRight<Subject>((inner, struct) => inner ?? subjectOf(struct, image), undefined)
    const error = errorName(code)
    const isOfGroup = groupId !== null && !(topicOrGroup && TOPIC_ERROR.test(error))
    const subject = isOfGroup ? ({ type: 'group', name: groupId } as const) : topicOrGroup
    const isMissing = code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || code === ErrorCode.UNKNOWN_TOPIC_ID
    const isAtLimit = code === ErrorCode.POLICY_VIOLATION && LIMITED_APIS.includes(api.name)
    const message = isAtLimit ? path.at(-1)!['errorMessage']?.toString() : undefined
    found.set(`${code} ${subject?.name}`, {
      of: 'request',
      reason: `${api.name}: ${error}`,
      subject,
      isMissing,
      message,
    })
  }
  const visit = (fields: Fields, struct: Struct): void => {
    path.push(struct)
    note(struct['errorCode'] ?? struct['partitionErrorCode'])
    for (const [name, inner] of structsIn(fields)) {
      const value = struct[name]
      if (value === undefined || value === null) continue
      for (const one of Array.isArray(value) ? value : [value]) if (found.size < MAX_REFUSALS) visit(inner, one)
    }
    path.pop()
  }
  visit(api.response.fields, response as Struct)
  return found.values()
}

const structsByFields = new Map<Fields, readonly (readonly [name: string, Fields])[]>()

/** The fields that hold a struct or an array of structs. */
const structsIn = (fields: Fields) =>
  structsByFields.getOrInsertComputed(fields, () =>
    Object.entries(fields).flatMap(([name, field]) => {
      const inner = field.fields ?? field.element?.fields
      return inner === undefined ? [] : [[name, inner] as const]
    }),
  )

/** Wherever a response has an error code, these are the names that Kafka's messages give to its subject. */
function subjectOf(struct: Struct, image: MetadataImage): Subject {
  const { name, topic, topicName, topicId, groupId, resourceType, resourceName } = struct
  const named = (type: NonNullable<Subject>['type'] | undefined, text: unknown): Subject =>
    type !== undefined && typeof text === 'string' && text !== '' ? { type, name: text } : undefined
  return (
    named('topic', name || topic || topicName) ??
    named('topic', typeof topicId === 'string' && image.topics.byId(topicId)?.name) ??
    named('other', typeof topicId === 'string' && topicId !== ZERO_UUID && `topic id ${topicId}`) ??
    named('group', groupId) ??
    named(CONFIG_RESOURCES[Number(resourceType)], resourceName)
  )
}
