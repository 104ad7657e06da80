// Decides whether the keys and values of one batch name schemas of their subjects. It looks at no ACLs, so its messages
// name nothing of a schema that is not in the subject.

import { type BatchCheck, type SchemaReason, SchemasUnavailable } from '../../../broker/api/service-port.ts'
import { type Part, schemaHeaderOf, subjectOf } from '../../../client/payloads/formats.ts'
import { WorkerUnavailable } from '../../../client/registry/schema-worker.ts'
import type { Host } from '../../../host/host.ts'
import { isNextHeader, readHeaderCount, readHeaderValue, skipHeader } from '../../../protocol/records/headers.ts'
import type { RecordCheck, RecordFault } from '../../../protocol/records/record-validator.ts'
import type { PartRule, SchemaRule } from '../../../protocol/records/schema-rule.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { messageIndexesAt, prefixSizeOf, type SchemaId, schemaIdAt } from '../../../schemas/framing.ts'
import { SchemaError } from '../../../schemas/schema.ts'
import { RegistryError } from '../errors.ts'
import { targetOf } from '../names.ts'
import { sourceOf } from '../parser.ts'
import type { RegistryState, Version } from '../state.ts'
import type { RegistryStore } from '../store.ts'
import { ContentChecks, type VisitBody } from './content.ts'
import { RecentState } from './recent-state.ts'

/** What the checks of all batches on a node share. */
export class SchemaChecks {
  readonly states: RecentState
  readonly contents: ContentChecks
  /** The result of `Schema.recordNames` for each schema that a strategy has asked about. */
  readonly recordNames = new WeakMap<Version, ReadonlyMap<string, string>>()

  constructor(host: Host, store: RegistryStore) {
    this.states = new RecentState(host, store)
    this.contents = new ContentChecks(host)
  }

  start(rule: SchemaRule): BatchCheck {
    return new CheckOfBatch(this, rule)
  }

  /** A schema that cannot be parsed has no names. */
  async learnNames(state: RegistryState, schema: Version, topic: string): Promise<void> {
    if (this.recordNames.has(schema)) return
    try {
      const task = { kind: 'name', schema: sourceOf(state, schema) } as const
      this.recordNames.set(schema, await this.contents.run(topic, task))
    } catch (error) {
      if (error instanceof WorkerUnavailable) throw new SchemasUnavailable(error.message)
      if (!(error instanceof SchemaError || error instanceof RegistryError)) throw error
      this.recordNames.set(schema, new Map())
    }
  }
}

const HEADER_NAMES = { key: Buffer.from(schemaHeaderOf('key')), value: Buffer.from(schemaHeaderOf('value')) }

class CheckOfBatch implements BatchCheck {
  reason: SchemaReason | null = null
  readonly #checks: SchemaChecks
  readonly #rule: SchemaRule
  #state: RegistryState | null
  /** Whether the state was read and confirmed after the batch had come. Only then is a missing schema a fault. */
  #isConfirmed = false
  #hasMissed = false
  /** The schemas whose record names the pass has lacked. */
  #unnamed: Map<SchemaId, Set<Version>> | null = null
  /** The schemas that have passed, by their ids. Where the subject depends on message indexes, by those too. */
  readonly #passed: Record<Part, Map<SchemaId, Version> | null> = { key: null, value: null }

  constructor(checks: SchemaChecks, rule: SchemaRule) {
    this.#checks = checks
    this.#rule = rule
    this.#state = checks.states.get()
  }

  get isDecided(): boolean {
    return this.#state !== null && this.#unnamed === null && (this.#isConfirmed || !this.#hasMissed)
  }

  async prepare(): Promise<void> {
    const { states } = this.#checks
    if (this.#state === null || (this.#hasMissed && !this.#isConfirmed)) {
      this.#state = await states.read(this.#hasMissed)
      this.#isConfirmed = this.#hasMissed
    }
    for (const schemas of this.#unnamed?.values() ?? []) {
      for (const schema of schemas) await this.#checks.learnNames(this.#state, schema, this.#rule.topic)
    }
    this.#unnamed = this.#passed.key = this.#passed.value = this.reason = null
    this.#hasMissed = false
  }

  readonly checkRecord: RecordCheck = (record, _isKeyNull, _now, keyStart) => {
    record.position = keyStart
    return this.#check(record, null)
  }

  contentFaults(batch: Uint8Array, isAwaited: () => boolean): Promise<RecordFault[]> {
    return this.#checks.contents.faultsOf(this.#rule.topic, batch, this.#state!, isAwaited, (record, visit) => {
      const fault = this.#check(record, visit)
      if (fault !== null) throw new Error(`assertion: a record has passed, and now ${fault}`)
    })
  }

  /** `record` is positioned at the key, and is well-formed. It allocates nothing for a record with the usual prefix. */
  #check(record: RecordReader, visit: VisitBody | null): string | null {
    const keySize = record.varint()
    const keyStart = record.position
    record.position += Math.max(0, keySize)
    const valueSize = record.varint()
    const valueStart = record.position
    const headersStart = valueStart + Math.max(0, valueSize)
    const { key, value } = this.#rule
    // A null passes, so that tombstones and records without a key do.
    if (key !== null && keySize >= 0) {
      record.position = headersStart
      const fault = this.#checkPart('key', key, record, keyStart, keyStart + keySize, visit)
      if (fault !== null) return fault
    }
    if (value === null || valueSize < 0) return null
    record.position = headersStart
    return this.#checkPart('value', value, record, valueStart, headersStart, visit)
  }

  #checkPart(part: Part, rule: PartRule, headers: RecordReader, start: number, end: number, visit: VisitBody | null) {
    // Confluent's deserializers prefer the header to the prefix, so the header is what has to be right.
    const header = lastHeader(headers, HEADER_NAMES[part])
    const bytes = header ?? headers.bytes
    const idStart = header === null ? start : 0
    const limit = header === null ? end : header.length
    const id = schemaIdAt(bytes, idStart, limit)
    if (id === undefined) {
      const what = header === null ? `the ${part}` : `the header ${schemaHeaderOf(part)}`
      return this.#refuse(
        'no_id',
        `${what} does not begin with a schema id; write it with a serializer of the registry`,
      )
    }
    const idEnd = idStart + prefixSizeOf(id)
    const schema = this.#passed[part]?.get(id) ?? this.#find(part, rule, id, bytes, idEnd, limit)
    if (typeof schema === 'string' || schema === null) return schema
    if (header !== null) {
      // Readers differ in what they make of further bytes in the header, and of missing ones.
      const headerEnd = schema.schemaType === 'PROTOBUF' ? messageIndexesAt(header, idEnd, limit)?.end : idEnd
      if (headerEnd !== limit) return this.#refuse('no_id', `the header ${schemaHeaderOf(part)} is malformed`)
    }
    if (visit !== null && rule.checksContent) {
      const rest = bytes.subarray(idEnd, limit)
      visit(part, schema, header === null ? rest : Buffer.concat([rest, headers.bytes.subarray(start, end)]))
    }
    return null
  }

  /** Returns the schema, or the fault, or null if a record name is lacking. The bytes are those behind the id. */
  #find(part: Part, { strategy }: PartRule, id: SchemaId, bytes: Uint8Array, start: number, end: number) {
    const state = this.#state!
    const { topic, context } = this.#rule
    if (this.#unnamed?.has(id)) return null
    this.#passed[part] ??= new Map()
    const passed = this.#passed[part]
    const isByRecord = strategy !== 'TopicNameStrategy'
    const path = isByRecord ? (messageIndexesAt(bytes, start, end)?.indexes.join() ?? 'none') : ''
    const known = passed.get(`${id} ${path}`)
    if (known !== undefined) return known
    const prefix = strategy === 'TopicRecordNameStrategy' ? `${context}${topic}-` : context
    const versions = typeof id === 'number' ? state.withId(id) : state.withHash(id)
    let schema: Version | undefined
    let target: string | undefined
    for (const version of versions) {
      if (version.deleted) continue
      // Thousands of subjects may share an id, and finding its schema takes a pass over them.
      if (schema?.id !== version.id || schema.context !== version.context) {
        schema = state.schemaOf(version.id, version.context)!
        const name = isByRecord ? this.#recordName(id, schema, path) : subjectOf(topic, part)
        target = name === undefined ? undefined : targetOf(state, prefix + name)
      }
      // Readers get `schema` for the id, which is another one if a second registry has issued the id again.
      if (version.subject !== target || version.digest !== schema.digest) continue
      passed.set(isByRecord && schema.schemaType === 'PROTOBUF' ? `${id} ${path}` : id, schema)
      return schema
    }
    if (this.#unnamed?.has(id)) return null
    this.#hasMissed = true
    const names = `the ${part} names the schema ${id}`
    if (versions.length === 0) return this.#refuse('unknown_id', `${names}, which the registry does not have`)
    const subject = prefix + (isByRecord ? 'RECORD_NAME' : subjectOf(topic, part))
    return this.#refuse(
      'wrong_subject',
      `${names}, which is not in the subject ${subject} (${strategy}), or is deleted`,
    )
  }

  /** undefined if the record has no name, or if the schema's names are not known yet. */
  #recordName(id: SchemaId, schema: Version, path: string): string | undefined {
    const names = this.#checks.recordNames.get(schema)
    if (names !== undefined) return names.get(schema.schemaType === 'PROTOBUF' ? path : '')
    this.#unnamed ??= new Map()
    this.#unnamed.getOrInsertComputed(id, () => new Set<Version>()).add(schema)
    return undefined
  }

  #refuse(reason: SchemaReason, text: string): string {
    this.reason ??= reason
    return text
  }
}

function lastHeader(headers: RecordReader, name: Uint8Array): Uint8Array | null {
  let value: Uint8Array | null = null
  for (let left = readHeaderCount(headers); left > 0; left--) {
    if (isNextHeader(headers, name)) value = readHeaderValue(headers)
    else skipHeader(headers)
  }
  return value
}
