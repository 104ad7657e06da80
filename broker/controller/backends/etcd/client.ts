// The part of etcd's v3 API that Milena uses, and its JSON encoding: keys and values in base64, 64-bit integers as
// strings, and false, 0 and empty lists omitted. The gateway ignores fields that it does not know, so a misspelt
// compare would write unfenced; test/broker/controller/backends/etcd/suite.ts checks each one against a real etcd.

import { isObject } from '../../../../protocol/json.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { EtcdError } from './etcd-error.ts'
import { type CallLimits, type Endpoints, Gateway, type MemberCall } from './gateway.ts'
import type { EtcdHost, EtcdSecurity } from './member.ts'
import type { Json } from './response.ts'

/** An election in etcd takes one to two seconds. */
const SMALL_CALL: CallLimits = { resendMs: 500, timeoutMs: 5000, attemptsPerMember: 2 }
const RANGE_CALL: CallLimits = { resendMs: 2000, timeoutMs: 30_000, attemptsPerMember: 1 }
/** A lease that is not revoked expires. */
const REVOKE_CALL: CallLimits = { resendMs: 250, timeoutMs: 1000, attemptsPerMember: 1 }
/** The revision of a key that does not exist. */
export const ABSENT = '0'

export interface KeyValue {
  readonly key: string
  readonly value: Buffer
  readonly modRevision: string
}

/** Holds if the key has this value, or was last changed at this revision. */
export type Compare = { readonly key: string } & ({ readonly value: string } | { readonly modRevision: string })

export type Operation =
  | { readonly get: string }
  | { readonly put: string; readonly value: string | Uint8Array; readonly lease?: string }
  /** Deletes the keys from `deleteFrom` up to but not including `to`. */
  | { readonly deleteFrom: string; readonly to: string }

export interface TxnResult {
  readonly succeeded: boolean
  /** What the `get` operations of the executed branch found, by key. */
  readonly found: ReadonlyMap<string, KeyValue>
}

export interface MemberMetrics {
  /** Of its database. A value that the metrics lack is NaN. */
  readonly size: number
  readonly quota: number
  readonly hasLeader: boolean
  /** The totals of its write-ahead log since its start. */
  readonly fsyncCount: number
  readonly fsyncSeconds: number
}

/** Every method rejects with EtcdError. Reads are linearizable. */
export class EtcdClient {
  /** Stretches the time limits of each call. */
  readonly slowdown: () => number
  readonly #gateway: Gateway

  constructor(host: EtcdHost, endpoints: Endpoints, security: EtcdSecurity = {}, slowdown = () => 1) {
    this.slowdown = slowdown
    this.#gateway = new Gateway(host, endpoints, security)
  }

  get endpoints(): readonly EtcdEndpoint[] {
    return this.#gateway.endpoints
  }

  async txn(
    compares: readonly Compare[],
    success: readonly Operation[],
    failure: readonly Operation[] = [],
  ): Promise<TxnResult> {
    const request = {
      compare: compares.map(encodeCompare),
      success: success.map(encodeOperation),
      failure: failure.map(encodeOperation),
    }
    const response = await this.#call('/v3/kv/txn', request, SMALL_CALL)
    const found = objectsIn(response.responses).flatMap(({ response_range }) => keyValuesIn(response_range))
    return { succeeded: response.succeeded === true, found: new Map(found.map((one) => [one.key, one])) }
  }

  /** The keys from `from` up to but not including `to`, in order, read in pages that need not share a revision. */
  async range(from: string, to: string, pageSize: number): Promise<KeyValue[]> {
    const found: KeyValue[] = []
    for (let key = from; ; key = `${found.at(-1)!.key}\0`) {
      const request = { key: base64(key), range_end: base64(to), limit: String(pageSize) }
      const response = await this.#call('/v3/kv/range', request, RANGE_CALL)
      const page = keyValuesIn(response)
      found.push(...page)
      if (response.more !== true || page.length === 0) return found
    }
  }

  /** The first key from `from` up to but not including `to`. */
  async firstKey(from: string, to: string): Promise<string | null> {
    const request = { key: base64(from), range_end: base64(to), limit: '1', keys_only: true }
    return keyValuesIn(await this.#call('/v3/kv/range', request, RANGE_CALL))[0]?.key ?? null
  }

  /** Returns the id of a new lease. etcd may grant more time than was asked for. */
  async grant(ttlSeconds: number): Promise<string> {
    const { ID } = await this.#call('/v3/lease/grant', { TTL: String(ttlSeconds) }, SMALL_CALL)
    if (typeof ID !== 'string') throw new EtcdError('refused', 'etcd has granted no lease')
    return ID
  }

  /** False: the lease has expired. `maxSlowdown` keeps the resends within a lease that is still short. */
  async keepAlive(lease: string, maxSlowdown = 1): Promise<boolean> {
    const limits = stretched(SMALL_CALL, Math.min(this.slowdown(), maxSlowdown))
    const { result } = await this.#gateway.call('/v3/lease/keepalive', { ID: lease }, limits)
    if (!isObject(result)) throw new EtcdError('unavailable', 'etcd has ended a keep-alive without a result')
    return Number(result.TTL ?? 0) > 0
  }

  /** Deletes the lease and its keys, unless it has expired. */
  async revoke(lease: string): Promise<void> {
    try {
      await this.#call('/v3/lease/revoke', { ID: lease }, REVOKE_CALL)
    } catch (error) {
      if (!(error instanceof EtcdError) || error.reason !== 'missing') throw error
    }
  }

  /** Reads a key at one endpoint, and returns its value. */
  async readAt(endpoint: EtcdEndpoint, key: string): Promise<string> {
    const body = JSON.stringify({ key: base64(key) })
    const response = await this.#callAt(endpoint, (member, attempt) => member.call('/v3/kv/range', body, attempt))
    if (!isObject(response.header)) throw new EtcdError('refused', `the response of ${endpoint.url} is not etcd's`)
    return keyValuesIn(response)[0]?.value.toString() ?? ''
  }

  async statusAt(endpoint: EtcdEndpoint): Promise<{ size: number; alarms: string[] }> {
    const path = '/v3/maintenance/status'
    const { dbSize, errors } = await this.#callAt(endpoint, (member, attempt) => member.call(path, '{}', attempt))
    const alarms = alarmsIn(errors)
    return { size: Number(dbSize), alarms }
  }

  async metricsAt(endpoint: EtcdEndpoint, timeoutMs?: number): Promise<MemberMetrics> {
    const text = await this.#callAt(endpoint, (member, attempt) => member.metrics(attempt), timeoutMs)
    const read = (name: string) => Number(new RegExp(`^${name} (.+)$`, 'm').exec(text)?.[1])
    return {
      size: read('etcd_mvcc_db_total_size_in_bytes'),
      quota: read('etcd_server_quota_backend_bytes'),
      hasLeader: read('etcd_server_has_leader') === 1,
      fsyncCount: read('etcd_disk_wal_fsync_duration_seconds_count'),
      fsyncSeconds: read('etcd_disk_wal_fsync_duration_seconds_sum'),
    }
  }

  close(): void {
    this.#gateway.close()
  }

  #callAt<Result>(endpoint: EtcdEndpoint, call: MemberCall<Result>, timeoutMs = SMALL_CALL.timeoutMs): Promise<Result> {
    return this.#gateway.callAt(endpoint, Math.round(timeoutMs * this.slowdown()), call)
  }

  /** The `{}` of another server must not pass for an empty etcd. */
  async #call(path: string, request: Json, limits: CallLimits): Promise<Json> {
    const response = await this.#gateway.call(path, request, stretched(limits, this.slowdown()))
    if (isObject(response.header)) return response
    throw new EtcdError('refused', `the response to ${path} is not etcd's`)
  }
}

function stretched(limits: CallLimits, factor: number): CallLimits {
  return { ...limits, resendMs: limits.resendMs * factor, timeoutMs: Math.round(limits.timeoutMs * factor) }
}

export const base64 = (value: string | Uint8Array): string => Buffer.from(value).toString('base64')

function encodeCompare(compare: Compare): Json {
  const target =
    'value' in compare
      ? { target: 'VALUE', value: base64(compare.value) }
      : { target: 'MOD', mod_revision: compare.modRevision }
  return { key: base64(compare.key), result: 'EQUAL', ...target }
}

function encodeOperation(operation: Operation): Json {
  if ('get' in operation) return { request_range: { key: base64(operation.get) } }
  if ('put' in operation) {
    return { request_put: { key: base64(operation.put), value: base64(operation.value), lease: operation.lease } }
  }
  return { request_delete_range: { key: base64(operation.deleteFrom), range_end: base64(operation.to) } }
}

export const stringsIn = (list: unknown): string[] => (Array.isArray(list) ? list.map(String) : [])
export const alarmsIn = (errors: unknown): string[] =>
  stringsIn(errors).flatMap((text) => /alarm:\s*(\w+)/.exec(text)?.[1] ?? [])
export const objectsIn = (list: unknown): Json[] => (Array.isArray(list) ? list.filter(isObject) : [])

function keyValuesIn(range: unknown): KeyValue[] {
  return objectsIn(isObject(range) ? range.kvs : []).map(({ key, value, mod_revision }) => ({
    key: Buffer.from(String(key), 'base64').toString(),
    value: Buffer.from(String(value ?? ''), 'base64'),
    modRevision: String(mod_revision),
  }))
}
