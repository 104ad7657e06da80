// The contents of an Envelope (KIP-590), in which a broker forwards a client's request to the controller.
//
//   requestData        the client's header and body, without the size prefix
//   requestPrincipal   int16 version, DefaultPrincipal with the client's groups in a tagged field
//   clientHostAddress  4 or 16 bytes
//   responseData       the response header and body, at the version of requestData

import { encodeAddress, IPV6_GROUPS } from '../../host/ip-address.ts'
import { canonicalAddress } from '../../host/network.ts'
import { type Api, apiByKey, type RequestOf } from '../../protocol/apis.ts'
import { MalformedRequest } from '../../protocol/errors.ts'
import { RequestHeader, ResponseHeader } from '../../protocol/messages/headers.ts'
import { DefaultPrincipal } from '../../protocol/messages/security/default-principal.ts'
import { Reader } from '../../protocol/reader.ts'
import { Writer } from '../../protocol/writer.ts'
import type { ForwardedClient } from './controller-channel.ts'

const PRINCIPAL_VERSION = 0
/**
 * Marks the same layout if the groups matter. Kafka skips an unknown tagged field, but refuses an
 * unknown version.
 */
const VERSION_WITH_GROUPS = 10_000

/** Controllers serve no old versions. The first one that they serve has the same meaning, with fields added. */
const forwardedVersion = (api: Api, clientVersion: number): number => Math.max(clientVersion, api.minVersion)

/**
 * Lowers the client's version to the highest that the controller serves, which may be Kafka 3.9. Returns null if the
 * request sets a field that this version lacks.
 */
export function versionForController(api: Api, request: unknown, version: number, maxVersion = version): number | null {
  if (version <= maxVersion) return version
  const encode = (value: unknown, at: number) => api.request.encodeBytes(value as never, at)
  const lowered = api.request.decode(encode(request, maxVersion), maxVersion)
  return Buffer.compare(encode(lowered, version), encode(request, version)) === 0 ? maxVersion : null
}

export function encodeEnvelope(
  api: Api,
  request: unknown,
  client: ForwardedClient,
  version = client.apiVersion,
  needsGroups = false,
): RequestOf<'Envelope'> {
  const { clientId } = client
  const apiVersion = forwardedVersion(api, version)
  const writer = new Writer()
  const header = { requestApiKey: api.key, requestApiVersion: apiVersion, correlationId: 0, clientId }
  RequestHeader.encodeTo(writer, header, api.requestHeaderVersion(apiVersion))
  api.request.encodeTo(writer, request as never, apiVersion)
  return {
    requestData: writer.toBytes(),
    requestPrincipal: encodePrincipal(client, needsGroups),
    clientHostAddress: encodeAddress(client.clientHost),
  }
}

/** The body follows in `reader`; it is left to the caller, who first checks the version. @throws {MalformedRequest} */
export function decodeEnvelopedHeader(requestData: Uint8Array) {
  const start = new Reader(requestData)
  const [key, version] = [start.int16(), start.int16()]
  const api = apiByKey(key)
  if (api === undefined) throw new MalformedRequest(`the Envelope holds a request with API key ${key}`)
  const reader = new Reader(requestData)
  return { api, header: RequestHeader.decode(reader, api.requestHeaderVersion(version)), reader }
}

export function encodeEnvelopedResponse(api: Api, header: RequestHeader, response: unknown): Uint8Array {
  const { correlationId, requestApiVersion } = header
  const writer = new Writer()
  ResponseHeader.encodeTo(writer, { correlationId }, api.responseHeaderVersion(requestApiVersion))
  api.response.encodeTo(writer, response as never, requestApiVersion)
  return writer.toBytes()
}

/** @throws {MalformedRequest} */
export function decodeEnvelopedResponse(api: Api, clientVersion: number, responseData: Uint8Array): unknown {
  const version = forwardedVersion(api, clientVersion)
  const reader = new Reader(responseData)
  ResponseHeader.decode(reader, api.responseHeaderVersion(version))
  return api.response.decode(reader, version)
}

function encodePrincipal(
  { principal, groups, isTokenAuthenticated = false }: ForwardedClient,
  needsGroups: boolean,
): Uint8Array {
  const colon = principal.indexOf(':')
  const value = {
    type: principal.slice(0, colon),
    name: principal.slice(colon + 1),
    tokenAuthenticated: isTokenAuthenticated,
    groups,
  }
  const writer = new Writer()
  writer.int16(needsGroups ? VERSION_WITH_GROUPS : PRINCIPAL_VERSION)
  DefaultPrincipal.encodeTo(writer, value, PRINCIPAL_VERSION)
  return writer.toBytes()
}

/** The principal has the form `Type:name`. null if the bytes are no principal. */
export function decodePrincipal(
  bytes: Uint8Array | null,
): Required<Pick<ForwardedClient, 'principal' | 'groups' | 'isTokenAuthenticated'>> | null {
  if (bytes === null) return null
  try {
    const reader = new Reader(bytes)
    if (![PRINCIPAL_VERSION, VERSION_WITH_GROUPS].includes(reader.int16())) return null
    const { type, name, tokenAuthenticated, groups } = DefaultPrincipal.decode(reader, PRINCIPAL_VERSION)
    return { principal: `${type}:${name}`, groups, isTokenAuthenticated: tokenAuthenticated }
  } catch (error) {
    if (error instanceof MalformedRequest) return null
    throw error
  }
}

/** @throws {MalformedRequest} */
export function decodeAddress(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join('.')
  if (bytes.length !== 2 * IPV6_GROUPS) throw new MalformedRequest(`a client address of ${bytes.length} bytes`)
  const hex = Buffer.from(bytes).toString('hex')
  return canonicalAddress(hex.replaceAll(/(.{4})(?=.)/g, '$1:'))
}
