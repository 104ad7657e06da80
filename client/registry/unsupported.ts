// Reads the topic of any schema registry, and lists what Milena's registry does not support of it.

import { configIn, MODES, unsupportedIn } from '../../schemas/registry-settings.ts'
import { type Event, eventOf } from '../../schemas/topic-records.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { readRecords } from '../records/reader.ts'

/** A record counts as at least this large, which bounds the number that are read. */
const MIN_RECORD_SIZE = 256
const MAX_FAULTS = 20
const MAX_NAME_LENGTH = 100

export interface Unsupported {
  readonly fault: string
  /** Subjects, or else offsets. */
  readonly names: readonly string[]
}

/** Rejects with ClientError. */
export async function findUnsupported(client: KafkaClient, topic: string, maxSize: number): Promise<Unsupported[]> {
  const found: Unsupported[] = []
  /** By the record's key, of which the last record decides. */
  const faults = new Map<string, { readonly fault: string; readonly name: string }[]>()
  let sizeLeft = maxSize
  for await (const record of readRecords(client, topic, { isolation: 'read_uncommitted' })) {
    const key = Buffer.from(record.key ?? []).toString()
    const value = record.value && Buffer.from(record.value).toString()
    sizeLeft -= Math.max(MIN_RECORD_SIZE, key.length + (value?.length ?? 0))
    if (sizeLeft < 0) {
      found.push({ fault: 'what exceeds milena.registry.max.bytes is not checked', names: [topic] })
      break
    }
    const event = eventOf({ key, value })
    const own = record.partition === 0 ? faultsOf(event) : ['only partition 0 is read, so these are not served']
    const name = 'subject' in event ? (event.subject ?? 'the whole registry') : `offset ${record.offset}`
    if (own.length === 0 || value === null) faults.delete(key)
    else
      faults.set(
        key,
        own.slice(0, MAX_FAULTS).map((fault) => ({ fault, name })),
      )
  }
  for (const [fault, all] of Map.groupBy([...faults.values()].flat(), (one) => one.fault)) {
    found.push({ fault, names: [...new Set(all.map(({ name }) => name))] })
  }
  return found.slice(0, MAX_FAULTS)
}

const shown = (name: unknown): string => JSON.stringify(name ?? null).slice(0, MAX_NAME_LENGTH)

function faultsOf(event: Event): string[] {
  switch (event.kind) {
    case 'OTHER_FORMAT':
      return [`schemas of the format ${shown(event.format)} are not served`]
    case 'UNKNOWN':
      return [`records of the type ${shown(event.keytype)} have no effect`]
    case 'MALFORMED':
      return ['the registry skips malformed records']
    case 'ASSOC':
      return ['associations are served, but cannot be changed, and do not end with their topics']
    case 'CONFIG':
      return unsupportedIn(configIn(event.members ?? {})).map((name) => `the config ${shown(name)} is not supported`)
    case 'MODE': {
      const mode = event.members?.['mode']
      return MODES.some((one) => one === mode) ? [] : [`the mode ${shown(mode)} counts as READONLY`]
    }
    default:
      return []
  }
}
