// The old versions and the refusals of clients, which outlive their connections. Each client has an owner, which is its
// user or its address. A full history evicts from the owner with the most clients, so a flood displaces itself.

import { type Client, type ClientIdentity, type ClientRefusal, truncated } from './client.ts'

export const MAX_REMEMBERED_CLIENTS = 500
/** Of one client. Its old versions need no limit, since the protocol has only a few dozen. */
export const MAX_REFUSALS = 5
export const RETENTION_MS = 24 * 3_600_000

interface Tally {
  count: number
  lastAtMs: number
}

export interface ClientRecord {
  readonly identity: ClientIdentity
  oldVersions: (Tally & { readonly api: string; readonly version: number })[]
  /** The latest comes first. */
  refusals: (Tally & ClientRefusal)[]
}

export class ClientHistory {
  readonly #ownerField: 'user' | 'address'
  /** By owner and key. An owner's least recently noted client comes first. */
  readonly #owners = new Map<string | null, Map<string, ClientRecord>>()
  #count = 0
  /** The time of the latest event that an eviction has lost. */
  #lostAtMs = Number.NEGATIVE_INFINITY

  constructor(ownerField: 'user' | 'address') {
    this.#ownerField = ownerField
  }

  addOldVersion(client: Client, api: string, version: number, nowMs: number): void {
    const { oldVersions } = this.#recordOf(client)
    const known = oldVersions.find((one) => one.api === api && one.version === version)
    if (known === undefined) oldVersions.push({ api, version, count: 1, lastAtMs: nowMs })
    else {
      known.count++
      known.lastAtMs = nowMs
    }
  }

  addRefusal(client: Client, refusal: ClientRefusal, nowMs: number): void {
    const record = this.#recordOf(client)
    const reason = truncated(refusal.reason)
    const resource = refusal.resource && { type: refusal.resource.type, name: truncated(refusal.resource.name) }
    const known = record.refusals.find((one) => one.reason === reason && one.resource?.name === resource?.name)
    const latest = { kind: refusal.kind, reason, resource, count: (known?.count ?? 0) + 1, lastAtMs: nowMs }
    record.refusals = [latest, ...record.refusals.filter((one) => one !== known)].slice(0, MAX_REFUSALS)
  }

  isTruncated(nowMs: number): boolean {
    return nowMs - this.#lostAtMs < RETENTION_MS
  }

  /** Drops what has expired, and yields the rest by key. */
  *records(nowMs: number): Generator<[string, ClientRecord]> {
    const isRecent = ({ lastAtMs }: Tally) => nowMs - lastAtMs < RETENTION_MS
    for (const records of this.#owners.values()) {
      for (const [key, record] of records) {
        record.oldVersions = record.oldVersions.filter(isRecent)
        record.refusals = record.refusals.filter(isRecent)
        if (record.oldVersions.length + record.refusals.length > 0) yield [key, record]
        else this.#delete(key, record)
      }
    }
  }

  #recordOf({ identity, key }: Client): ClientRecord {
    const owner = identity[this.#ownerField]
    const records = this.#owners.get(owner) ?? new Map<string, ClientRecord>()
    const record = records.get(key) ?? { identity, oldVersions: [], refusals: [] }
    const isNew = !records.delete(key)
    this.#owners.set(owner, records.set(key, record))
    if (isNew && ++this.#count > MAX_REMEMBERED_CLIENTS) this.#evict()
    return record
  }

  #evict(): void {
    let largest = new Map<string, ClientRecord>()
    for (const records of this.#owners.values()) if (records.size > largest.size) largest = records
    const [key, record] = largest.entries().next().value!
    const times = [...record.oldVersions, ...record.refusals].map(({ lastAtMs }) => lastAtMs)
    this.#lostAtMs = Math.max(this.#lostAtMs, ...times)
    this.#delete(key, record)
  }

  #delete(key: string, { identity }: ClientRecord): void {
    const owner = identity[this.#ownerField]
    const records = this.#owners.get(owner)!
    records.delete(key)
    if (records.size === 0) this.#owners.delete(owner)
    this.#count--
  }
}
