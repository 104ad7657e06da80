// The frames of a SASL exchange, as a server reads and writes them. A null header stands for a bare token, which has
// only a size prefix. The decoders throw MalformedRequest.

import type { Chunk } from '../../../host/file-part.ts'
import { type Api, apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../protocol/errors.ts'
import { RequestHeader, ResponseHeader } from '../../../protocol/messages/headers.ts'
import { Reader } from '../../../protocol/reader.ts'
import { Writer } from '../../../protocol/writer.ts'

/** An error message may quote a principal, and an old response version has room for 32,767 bytes. */
const MAX_MESSAGE_LENGTH = 4096

export function decodeHandshake(frame: Uint8Array): { header: RequestHeader; mechanism: string } {
  const { header, reader } = decodeHeader(apis.SaslHandshake, frame)
  return { header, mechanism: apis.SaslHandshake.request.decode(reader, header.requestApiVersion).mechanism }
}

export function decodeToken(frame: Uint8Array, hasHeader: boolean): { header: RequestHeader | null; token: string } {
  if (!hasHeader) return { header: null, token: Buffer.from(frame).toString() }
  const { header, reader } = decodeHeader(apis.SaslAuthenticate, frame)
  const { authBytes } = apis.SaslAuthenticate.request.decode(reader, header.requestApiVersion)
  return { header, token: Buffer.from(authBytes).toString() }
}

export function handshakeResponse(header: RequestHeader, errorCode: number, mechanisms: readonly string[]): Chunk[] {
  return encode(apis.SaslHandshake, header, { errorCode, mechanisms })
}

/** `lifetimeMs`: Infinity for a session that does not expire, 0 while the exchange goes on. */
export function tokenResponse(header: RequestHeader | null, token: string, lifetimeMs: number): Chunk[] {
  const authBytes = Buffer.from(token)
  if (header === null) {
    const size = Buffer.alloc(4)
    size.writeInt32BE(authBytes.length)
    return [Buffer.concat([size, authBytes])]
  }
  const sessionLifetimeMs = lifetimeMs <= Number.MAX_SAFE_INTEGER ? BigInt(Math.floor(lifetimeMs)) : 0n
  const response = { errorCode: ErrorCode.NONE, errorMessage: '', authBytes, sessionLifetimeMs }
  return encode(apis.SaslAuthenticate, header, response)
}

export function refusalResponse(header: RequestHeader, message: string): Chunk[] {
  return encode(apis.SaslAuthenticate, header, {
    errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED,
    errorMessage: message.slice(0, MAX_MESSAGE_LENGTH),
    authBytes: new Uint8Array(0),
    sessionLifetimeMs: 0n,
  })
}

function decodeHeader(api: Api, frame: Uint8Array) {
  const version = new Reader(frame.subarray(2)).int16()
  if (version < api.minVersion || version > api.maxVersion) {
    throw new MalformedRequest(`unsupported version ${version} of ${api.name}`)
  }
  const reader = new Reader(frame)
  return { header: RequestHeader.decode(reader, api.requestHeaderVersion(version)), reader }
}

function encode(api: Api, { correlationId, requestApiVersion }: RequestHeader, response: object): Chunk[] {
  const writer = new Writer()
  writer.int32(0)
  ResponseHeader.encodeTo(writer, { correlationId }, api.responseHeaderVersion(requestApiVersion))
  api.response.encodeTo(writer, response as never, requestApiVersion)
  writer.frame()
  return [writer.toBytes()]
}
