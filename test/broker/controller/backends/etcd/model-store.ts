// The key-value store and the leases of the etcd model, in the gateway's JSON. Only what Milena uses is modelled, and
// anything else throws. suite.ts holds it to the behaviour of a real etcd.

const MAX_REQUEST_SIZE = 1.5 * 1024 * 1024
const MAX_OPERATIONS = 128
const MIN_TTL_SECONDS = 2

interface Entry {
  readonly value: string
  readonly modRevision: number
  readonly lease: string | undefined
}

interface Range {
  readonly key: string
  readonly range_end?: string
  readonly limit?: string
}

interface Operation {
  readonly request_range?: Range
  readonly request_delete_range?: Range
  readonly request_put?: { readonly key: string; readonly value: string; readonly lease?: string }
}

interface Compare {
  readonly key: string
  readonly target: 'VALUE' | 'MOD'
  readonly value?: string
  readonly mod_revision?: string
}

export interface Txn {
  readonly compare: readonly Compare[]
  readonly success: readonly Operation[]
  readonly failure: readonly Operation[]
}

export interface Backup {
  readonly entries: ReadonlyMap<string, Entry>
  readonly leaseTtls: ReadonlyMap<string, number>
  readonly revision: number
}

/** An error response, with its gRPC code and HTTP status. */
export class Refusal extends Error {
  readonly code: number
  readonly status: number

  constructor(code: number, status: number, message: string) {
    super(`etcdserver: ${message}`)
    this.code = code
    this.status = status
  }
}

const noSpace = () => new Refusal(8, 429, 'mvcc: database space exceeded')
const noLease = () => new Refusal(5, 404, 'requested lease not found')
const text = (base64: string) => Buffer.from(base64, 'base64').toString('latin1')
const base64 = (key: string) => Buffer.from(key, 'latin1').toString('base64')

export class ModelStore {
  /** Puts and lease grants fail, as after a NOSPACE alarm. */
  isFull = false
  readonly #nowMs: () => number
  #entries = new Map<string, Entry>()
  #leases = new Map<string, { readonly ttlMs: number; endMs: number }>()
  #revision = 1
  #nextLease = 7587000000000000000n

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  get revision(): number {
    return this.#revision
  }

  get header(): object {
    return { revision: String(this.#revision) }
  }

  get keys(): string[] {
    return [...this.#entries.keys()].sort()
  }

  get(key: string): string | undefined {
    const entry = this.#entries.get(key)
    return entry === undefined ? undefined : text(entry.value)
  }

  set(key: string, value: string): void {
    this.#entries.set(key, { value: base64(value), modRevision: ++this.#revision, lease: undefined })
  }

  backup(): Backup {
    const leaseTtls = new Map([...this.#leases].map(([id, { ttlMs }]) => [id, ttlMs]))
    return { entries: new Map(this.#entries), leaseTtls, revision: this.#revision }
  }

  /** Without a backup, the store is empty afterwards. */
  restore({ entries, leaseTtls, revision }: Backup = { entries: new Map(), leaseTtls: new Map(), revision: 1 }): void {
    this.#entries = new Map(entries)
    this.#leases = new Map([...leaseTtls].map(([id, ttlMs]) => [id, { ttlMs, endMs: this.#nowMs() + ttlMs }]))
    this.#revision = revision
  }

  /** As a newly elected etcd leader does. */
  renewLeases(): void {
    for (const lease of this.#leases.values()) lease.endMs = this.#nowMs() + lease.ttlMs
  }

  expiredLeases(untilMs = this.#nowMs()): string[] {
    return [...this.#leases].flatMap(([id, { endMs }]) => (endMs <= untilMs ? id : []))
  }

  expireLeases(untilMs?: number): void {
    for (const id of this.expiredLeases(untilMs)) this.revoke(id)
  }

  txn({ compare, success, failure }: Txn): object {
    const puts = [...success, ...failure].flatMap(({ request_put }) => request_put ?? [])
    if (Math.max(compare.length, success.length, failure.length) > MAX_OPERATIONS) {
      throw new Refusal(3, 400, 'too many operations in txn request')
    }
    for (const branch of [success, failure]) this.#checkNoOverlap(branch)
    if (puts.reduce((size, { value }) => size + Buffer.byteLength(value, 'base64'), 0) > MAX_REQUEST_SIZE) {
      throw new Refusal(3, 400, 'request is too large')
    }
    if (this.isFull && puts.length > 0) throw noSpace()
    const succeeded = compare.every((one) => this.#holds(one))
    const branch = succeeded ? success : failure
    if (branch.some(({ request_put: put }) => put?.lease !== undefined && !this.#leases.has(put.lease))) throw noLease()
    if (branch.some(({ request_range }) => request_range === undefined)) this.#revision++
    const responses = branch.map((operation) => this.#apply(operation))
    return { ...(succeeded ? { succeeded } : {}), ...(responses.length > 0 ? { responses } : {}) }
  }

  range(range: Range): object {
    const keys = this.#keysIn(range)
    const limit = Number(range.limit ?? 0) || keys.length
    const kvs = keys.slice(0, limit).map((key) => {
      const { value, modRevision } = this.#entries.get(key)!
      return { key: base64(key), mod_revision: String(modRevision), ...(value === '' ? {} : { value }) }
    })
    return { ...(kvs.length > 0 ? { kvs } : {}), ...(keys.length > limit ? { more: true } : {}) }
  }

  grant(ttlSeconds: number): object {
    if (this.isFull) throw noSpace()
    const ttlMs = Math.max(ttlSeconds, MIN_TTL_SECONDS) * 1000
    const id = String(this.#nextLease++)
    this.#leases.set(id, { ttlMs, endMs: this.#nowMs() + ttlMs })
    return { ID: id, TTL: String(ttlMs / 1000) }
  }

  keepAlive(id: string): object {
    const lease = this.#leases.get(id)
    if (lease === undefined || lease.endMs <= this.#nowMs()) return { ID: id }
    lease.endMs = this.#nowMs() + lease.ttlMs
    return { ID: id, TTL: String(lease.ttlMs / 1000) }
  }

  revoke(id: string): object {
    if (!this.#leases.delete(id)) throw noLease()
    this.#revision++
    for (const [key, { lease }] of this.#entries) if (lease === id) this.#entries.delete(key)
    return {}
  }

  #holds({ key, target, value, mod_revision }: Compare): boolean {
    const entry = this.#entries.get(text(key))
    return target === 'VALUE' ? entry?.value === (value ?? '') : String(entry?.modRevision ?? 0) === mod_revision
  }

  #apply({ request_range, request_put, request_delete_range }: Operation): object {
    if (request_range !== undefined) return { response_range: this.range(request_range) }
    if (request_put !== undefined) {
      const { key, value, lease } = request_put
      this.#entries.set(text(key), { value, modRevision: this.#revision, lease })
      return { response_put: {} }
    }
    for (const key of this.#keysIn(request_delete_range!)) this.#entries.delete(key)
    return { response_delete_range: {} }
  }

  #keysIn({ key, range_end }: Range): string[] {
    const from = text(key)
    if (range_end === undefined) return this.#entries.has(from) ? [from] : []
    const to = text(range_end)
    return [...this.#entries.keys()].filter((one) => one >= from && one < to).sort()
  }

  #checkNoOverlap(branch: readonly Operation[]): void {
    const keys = branch.flatMap(({ request_put }) => (request_put === undefined ? [] : [text(request_put.key)]))
    const deletions = branch.flatMap(({ request_delete_range }) => request_delete_range ?? [])
    const isDeleted = (key: string) => deletions.some((range) => key >= text(range.key) && key < text(range.range_end!))
    if (new Set(keys).size < keys.length || keys.some(isDeleted)) {
      throw new Refusal(3, 400, 'duplicate key given in txn request')
    }
  }
}
