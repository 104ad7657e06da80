// Finds what this cluster's registry would not serve of the source's schemas.

import type { KafkaClient } from '../../../client/kafka-client.ts'
import { readRecords } from '../../../client/records/reader.ts'
import type { MirrorFinding } from '../../../protocol/mirrors.ts'
import { type Event, eventOf } from '../../../schemas/topic-records.ts'
import type { MirrorContext } from '../context.ts'
import { findingAbout } from '../problems.ts'

/** A record counts as at least this large, which bounds the number that a check reads. */
const MIN_RECORD_SIZE = 256
const UNSUPPORTED_CONFIG = /^(alias|compatibilityGroup|(default|override)(Metadata|RuleSet))$/

export async function checkSchemas(
  { config }: MirrorContext,
  client: KafkaClient,
  moving: readonly string[],
): Promise<MirrorFinding[]> {
  const topic = config.get('milena.registry.topic')
  if (!moving.includes(topic)) return []
  const findings: MirrorFinding[] = []
  /** By the record's key, of which the last record decides. */
  const faults = new Map<string, { readonly fault: string; readonly name: string }>()
  let sizeLeft = config.get('milena.registry.max.bytes')
  for await (const record of readRecords(client, topic, { isolation: 'read_uncommitted' })) {
    const [key, value] = [
      Buffer.from(record.key ?? []).toString(),
      record.value && Buffer.from(record.value).toString(),
    ]
    sizeLeft -= Math.max(MIN_RECORD_SIZE, key.length + (value?.length ?? 0))
    if (sizeLeft < 0) {
      const message = `${topic} is larger than milena.registry.max.bytes, and the rest of it is not checked`
      findings.push({ level: 'warning', subject: 'schemas', message })
      break
    }
    const event = eventOf({ key, value })
    const fault = record.partition === 0 ? faultOf(event) : 'only partition 0 is read, so these are not served'
    const name = 'subject' in event ? (event.subject ?? 'the whole registry') : `offset ${record.offset}`
    if (fault === null || value === null) faults.delete(key)
    else faults.set(key, { fault, name })
  }
  for (const [fault, found] of Map.groupBy(faults.values(), (one) => one.fault)) {
    findings.push(
      ...findingAbout(
        'warning',
        'schemas',
        fault,
        found.map(({ name }) => name),
      ),
    )
  }
  return findings
}

function faultOf(event: Event): string | null {
  switch (event.kind) {
    case 'OTHER_CONTEXT':
      return 'subjects in other contexts are copied, but not served'
    case 'OTHER_FORMAT':
      return 'schemas of unknown formats are copied, but not served'
    case 'MALFORMED':
      return 'the registry skips malformed records'
    case 'CONFIG': {
      const isSet = Object.entries(event.members ?? {}).some(([name, value]) => value && UNSUPPORTED_CONFIG.test(name))
      return isSet ? 'aliases, compatibility groups, and default or overriding metadata and rules have no effect' : null
    }
    case 'SCHEMA': {
      const isDerived = event.members?.['guid'] === undefined && event.stored?.guid === event.stored?.digest
      return isDerived ? "these keep their ids, but get other GUIDs than in Confluent's registry" : null
    }
    default:
      return null
  }
}
