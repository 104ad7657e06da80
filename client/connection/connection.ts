// One outgoing connection with at most one request in flight: frames the request, and collects and decodes the response
// with the same correlation id. A broker handles a connection's requests one at a time, so pipelining would only put a
// quick request behind a long poll.

import { release, type SlabPool } from '../../host/memory/slab.ts'
import type { Connection, ConnectionEvents, NetworkError } from '../../host/network.ts'
import { isTlsRecord } from '../../host/tls.ts'
import { type Api, type ApiName, apis, type RequestInputOf, type ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MalformedRequest } from '../../protocol/errors.ts'
import { RequestHeader, ResponseHeader } from '../../protocol/messages/headers.ts'
import { Reader } from '../../protocol/reader.ts'
import { Writer } from '../../protocol/writer.ts'
import { PeerError } from './peer-error.ts'

const SIZE_LENGTH = 4
/** A Fetch response holds at least one whole batch, and a request of 100 MiB may carry one. */
const MAX_RESPONSE_SIZE = 256 * 1024 * 1024
/** The rest of a larger frame is read straight into its memory instead of being copied from the shared buffer. */
const DIRECT_READ_FROM = 32 * 1024

export interface Received<Name extends ApiName> {
  readonly response: ResponseOf<Name>
  /** The memory that the response's byte fields are views of. If it came from a slab pool, the caller releases it. */
  readonly frame: Uint8Array
}

/** What responses may still take. Each one is deducted, so several requests can share an allowance. */
export interface ResponseAllowance {
  size: number
  /** As protocol/reader.ts counts them. */
  elementCount: number
}

/** The client id of all requests, or of those of each API. */
export type ClientId = string | ((api: string) => string)

interface InFlight {
  readonly allowance: ResponseAllowance | undefined
  readonly slabs: SlabPool | null
  readonly resolve: (frame: Uint8Array) => void
  readonly reject: (error: PeerError) => void
}

export class PeerConnection implements ConnectionEvents {
  /** The version ranges that the peer advertised on this connection, by API key. */
  readonly versions = new Map<number, { readonly minVersion: number; readonly maxVersion: number }>()
  /** From this monotonic time on the connection takes no request, because its SASL session is about to expire. */
  retiresAtMs = Number.POSITIVE_INFINITY
  readonly #socket: Connection
  readonly #clientId: ClientId
  readonly #onClosed: (connection: PeerConnection) => void
  readonly #size = Buffer.alloc(SIZE_LENGTH)
  /** null while the size prefix is being read. */
  #frame: Uint8Array | null = null
  /** Bytes received of the size prefix, or of the frame. */
  #filled = 0
  /** The socket reads into #frame, which must not be reused before the socket has closed. */
  #isReadingIntoFrame = false
  #correlationId = 0
  #inFlight: InFlight | null = null
  #error: PeerError | null = null

  constructor(socket: Connection, clientId: ClientId, onClosed: (connection: PeerConnection) => void) {
    this.#socket = socket
    this.#clientId = clientId
    this.#onClosed = onClosed
    socket.start(this)
  }

  get isOpen(): boolean {
    return this.#error === null
  }

  /** The request's bytes are copied. With `slabs`, the response lies in pooled memory. Rejects with PeerError. */
  async request<Name extends ApiName>(
    name: Name,
    version: number,
    request: RequestInputOf<Name>,
    slabs: SlabPool | null = null,
    allowance?: ResponseAllowance,
  ): Promise<Received<Name>> {
    if (this.#error !== null) throw this.#error
    if (this.#inFlight !== null) throw new Error(`assertion: ${name} is sent while another request is in flight`)
    const api: Api = apis[name]
    this.#correlationId = (this.#correlationId + 1) | 0
    const bytes = this.#encode(api, version, request)
    const frame = await new Promise<Uint8Array>((resolve, reject) => {
      this.#inFlight = { allowance, slabs, resolve, reject }
      this.#socket.write([bytes])
    })
    const reader = new Reader(frame, allowance?.elementCount)
    try {
      // The API's name ties the response to its type; the table behind it does not.
      return { response: this.#decode(api, version, frame, reader) as ResponseOf<Name>, frame }
    } catch (error) {
      release(frame)
      if (!(error instanceof MalformedRequest)) throw error
      if (allowance !== undefined && reader.elementsLeft < 0) {
        throw new PeerError('too large', `the ${name} response has more entries than may be read at once`)
      }
      throw this.close(new PeerError('closed', `malformed ${name} response: ${error.message}`))
    } finally {
      if (allowance !== undefined) allowance.elementCount = Math.max(0, reader.elementsLeft)
    }
  }

  /** Gives the socket to the caller, who has to start it before the next I/O event. */
  release(): Connection {
    if (this.#error !== null) throw this.#error
    this.#error = new PeerError('closed', 'the connection now carries another protocol')
    this.#onClosed(this)
    return this.#socket
  }

  /** Fails the request in flight. Returns the error with which the connection was first closed. */
  close(error: PeerError): PeerError {
    if (this.#error !== null) return this.#error
    this.#error = error
    if (error.reason === 'timeout') this.#socket.reset()
    else this.#socket.destroy()
    this.#inFlight?.reject(error)
    this.#inFlight = null
    this.#onClosed(this)
    return error
  }

  onBytes(bytes: Uint8Array): void {
    if (this.#error !== null) return
    if (this.#isReadingIntoFrame) {
      this.#isReadingIntoFrame = false
      this.#advance(bytes.length)
      return
    }
    for (let position = 0; position < bytes.length && this.#error === null;) {
      const target = this.#frame ?? this.#size
      const count = Math.min(target.length - this.#filled, bytes.length - position)
      target.set(bytes.subarray(position, position + count), this.#filled)
      position += count
      this.#advance(count)
    }
  }

  receiveInto(): Uint8Array | null {
    const frame = this.#frame
    if (frame === null || frame.length - this.#filled < DIRECT_READ_FROM) return null
    this.#isReadingIntoFrame = true
    return frame.subarray(this.#filled)
  }

  onDrain(): void {}

  onClose(error: NetworkError | null): void {
    this.close(new PeerError('closed', error?.message ?? 'the peer closed the connection'))
    if (this.#frame !== null) release(this.#frame)
    this.#frame = null
  }

  #advance(count: number): void {
    this.#filled += count
    const frame = this.#frame
    if (this.#filled < (frame?.length ?? SIZE_LENGTH)) return
    this.#filled = 0
    const inFlight = this.#inFlight
    if (inFlight === null) this.close(new PeerError('closed', 'the peer sent a response that was not asked for'))
    else if (frame === null) this.#beginFrame(this.#size.readInt32BE(0), inFlight)
    else {
      this.#frame = null
      this.#inFlight = null
      inFlight.resolve(frame)
    }
  }

  #beginFrame(size: number, { slabs, allowance }: InFlight): void {
    if (isTlsRecord(size)) this.close(new PeerError('closed', 'the peer uses TLS, but this node connects without it'))
    else if (allowance !== undefined && size > allowance.size) {
      this.close(new PeerError('too large', `a response of ${size} bytes is more than may be read at once`))
    } else if (size < SIZE_LENGTH || size > MAX_RESPONSE_SIZE) {
      this.close(new PeerError('closed', `the peer announced a response of ${size} bytes; is it a Kafka listener?`))
    } else {
      if (allowance !== undefined) allowance.size -= size
      this.#frame = slabs === null ? Buffer.allocUnsafe(size) : slabs.cut(size)
    }
  }

  #encode(api: Api, version: number, request: unknown): Uint8Array {
    const writer = new Writer()
    const header = {
      requestApiKey: api.key,
      requestApiVersion: version,
      correlationId: this.#correlationId,
      clientId: typeof this.#clientId === 'string' ? this.#clientId : this.#clientId(api.name),
    }
    writer.int32(0)
    RequestHeader.encodeTo(writer, header, api.requestHeaderVersion(version))
    api.request.encodeTo(writer, request as never, version)
    writer.frame()
    return writer.toBytes()
  }

  #decode(api: Api, version: number, frame: Uint8Array, reader: Reader): unknown {
    const { correlationId } = ResponseHeader.decode(reader, api.responseHeaderVersion(version))
    if (correlationId !== this.#correlationId) {
      throw new MalformedRequest(`correlation id ${correlationId} where ${this.#correlationId} was sent`)
    }
    // A broker refuses a version of ApiVersions that it does not know in the layout of version 0 (KIP-511).
    const isRefusal =
      api.key === apis.ApiVersions.key &&
      new Reader(frame.subarray(reader.position)).int16() === ErrorCode.UNSUPPORTED_VERSION
    return api.response.decode(reader, isRefusal ? 0 : version)
  }
}
