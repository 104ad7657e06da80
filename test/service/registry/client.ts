// A client for the schema registry of simulated nodes, and schemas to give it.

import '../preload.ts'
import '../../../service/api/registry/listeners.ts'
import '../../../service/api/registry/own-api.ts'
import type { SimulatedHttp } from '../../../host/simulated/http.ts'
import type { SimulatedNode } from '../../../host/simulated/node.ts'
import type { Simulation } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { parseSchema } from '../../../schemas/parse.ts'
import type { Client } from '../../harness/broker.ts'

// Loads the formats now, because virtual time would race ahead during the import.
await parseSchema({ type: 'AVRO', text: '"int"' })
await parseSchema({ type: 'JSON', text: '{}' })

const PORT = 8081
export const REGISTRY = { 'milena.registry.listeners': `http://:${PORT}` }

type Headers = Readonly<Record<string, string>>
type World = { readonly simulation: Simulation; node(id: number): SimulatedNode }

/** An Avro record whose fields are optional integers, unless a name ends with `!`. */
export function record(name: string, ...fields: string[]) {
  const fieldOf = (field: string) =>
    field.endsWith('!') ? { name: field.slice(0, -1), type: 'int' } : { name: field, type: 'int', default: 0 }
  return { schema: JSON.stringify({ type: 'record', name, fields: fields.map(fieldOf) }) }
}

export class RegistryClient {
  readonly #world: World
  readonly #nodeId: number
  readonly #headers: Headers

  constructor(world: World, nodeId = 1, headers: Headers = {}) {
    this.#world = world
    this.#nodeId = nodeId
    this.#headers = headers
  }

  with(headers: Headers): RegistryClient {
    return new RegistryClient(this.#world, this.#nodeId, { ...this.#headers, ...headers })
  }

  as(user: string, password = `${user}-secret`): RegistryClient {
    return this.with({ authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` })
  }

  /** Does not advance the simulation. A body that is a string is sent as it is. */
  async send(method: string, target: string, body?: unknown, peer = { host: '10.0.0.1', port: 50_000 }) {
    const http = this.#world.node(this.#nodeId).host.http as SimulatedHttp
    const bytes = Buffer.from(typeof body === 'string' ? body : (JSON.stringify(body) ?? ''))
    const response = await http.call(PORT, { method, target, headers: this.#headers, body: bytes, peer })
    const text = Buffer.concat(response.body).toString()
    return { status: response.status, headers: response.headers, text, body: JSON.parse(text) }
  }

  call(...request: Parameters<RegistryClient['send']>) {
    return this.#world.simulation.complete(this.send(...request))
  }

  /** The body of a response that must be a success. */
  async ok(method: string, target: string, body?: unknown) {
    const response = await this.call(method, target, body)
    if (response.status !== 200) throw new Error(`${method} ${target}: ${response.text}`)
    return response.body
  }

  get(target: string) {
    return this.ok('GET', target)
  }

  async register(subject: string, schema: object): Promise<number> {
    return (await this.ok('POST', `/subjects/${subject}/versions`, schema)).id
  }

  /** The error's code, which must begin with the status; 200 for a success. */
  async code(method: string, target: string, body?: unknown): Promise<number> {
    const { status, body: error } = await this.call(method, target, body)
    if (status !== 200 && !String(error.error_code).startsWith(String(status))) throw new Error(JSON.stringify(error))
    return status === 200 ? 200 : error.error_code
  }
}

type Written = readonly [key: object | string, value: object | string | null]

/** A batch as another registry writes it. */
export function foreignBatch(...records: Written[]): Uint8Array {
  const bytesOf = (one: object | string) => Buffer.from(typeof one === 'string' ? one : JSON.stringify(one))
  return buildBatch({
    timestamp: 1_767_225_600_000,
    records: records.map(([key, value]) => ({ key: bytesOf(key), value: value === null ? null : bytesOf(value) })),
  })
}

export const foreignVersion = (subject: string, version: number, id: number, members: object): Written => [
  { keytype: 'SCHEMA', subject, version, magic: 1 },
  { subject, version, id, deleted: false, ...members },
]

/** The keys and values of `_schemas`, as text. */
export async function topicRecords(client: Client, from = 0) {
  const { read } = await client.fetch('_schemas', from)
  return read.map(({ key, value }) => [Buffer.from(key!).toString(), value && Buffer.from(value).toString()] as const)
}
