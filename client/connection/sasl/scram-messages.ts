// The four messages of SCRAM (RFC 5802, 7), without channel binding:
//
//   client first   n,[a=authorization id],n=user,r=client nonce[,tokenauth=true]
//   server first   r=client nonce + server nonce,s=salt,i=iterations
//   client final   c=base64 of the first two fields,r=both nonces,p=proof
//   server final   v=signature
//
// A client that could bind the channel, and sees that the server does not offer it, begins with y instead of n.
// Each parser returns null for a malformed message.

import type { Host } from '../../../host/host.ts'
import type { Salting } from './scram-keys.ts'

const NONCE_SIZE = 24
/** Far above any real message. It bounds what an exchange keeps, and the nonce that a server echoes. */
const MAX_MESSAGE_LENGTH = 8192
const NONCE = /^[\x21-\x7e]+$/
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

export const base64 = (bytes: Uint8Array | string): string => Buffer.from(bytes).toString('base64')

export const newNonce = ({ random }: Pick<Host, 'random'>): string =>
  Buffer.from(random.fill(new Uint8Array(NONCE_SIZE))).toString('hex')

export const xor = (a: Uint8Array, b: Uint8Array): Uint8Array => a.map((byte, index) => byte ^ b[index]!)

export const escapeName = (name: string): string => name.replaceAll('=', '=3D').replaceAll(',', '=2C')

export function unescapeName(text: string | null): string | null {
  if (text === null || text === '' || /\0|=(?!2C|3D)/.test(text)) return null
  return text.replaceAll('=2C', ',').replaceAll('=3D', '=')
}

export interface ClientFirst {
  /** The first two fields with their commas, which the final message repeats. */
  readonly header: string
  /** The rest, which both signatures cover. */
  readonly bare: string
  readonly authorizationId: string | null
  readonly user: string
  readonly nonce: string
  /** The user is the id of a delegation token. */
  readonly isToken: boolean
}

export function parseClientFirst(message: string): ClientFirst | null {
  const [binding, authorization = '', name, nonceField, ...extensions] = fieldsOf(message)
  const authorizationId = unescapeName(attribute(authorization, 'a'))
  const user = unescapeName(attribute(name, 'n'))
  const nonce = attribute(nonceField, 'r') ?? ''
  if ((binding !== 'n' && binding !== 'y') || (authorization !== '' && authorizationId === null)) return null
  if (user === null || !NONCE.test(nonce) || !extensions.every((field) => /^[A-Za-z]+=./s.test(field))) return null
  const header = `${binding},${authorization},`
  const isToken = extensions.some((field) => attribute(field, 'tokenauth')?.toLowerCase() === 'true')
  return { header, bare: message.slice(header.length), authorizationId, user, nonce, isToken }
}

export function parseServerFirst(message: string): (Salting & { readonly nonce: string }) | null {
  const [nonceField, saltField, iterationsField] = fieldsOf(message)
  const nonce = attribute(nonceField, 'r') ?? ''
  const salt = bytesOf(attribute(saltField, 's'))
  const iterations = attribute(iterationsField, 'i') ?? ''
  if (!NONCE.test(nonce) || salt === null || !/^\d{1,9}$/.test(iterations)) return null
  return { nonce, salt, iterations: Number(iterations) }
}

export interface ClientFinal {
  readonly binding: string
  readonly nonce: string
  readonly withoutProof: string
  readonly proof: Uint8Array
}

export function parseClientFinal(message: string): ClientFinal | null {
  const fields = fieldsOf(message)
  const proof = bytesOf(attribute(fields.pop(), 'p'))
  const binding = attribute(fields[0], 'c')
  const nonce = attribute(fields[1], 'r')
  if (binding === null || nonce === null || proof === null) return null
  return { binding, nonce, withoutProof: fields.join(','), proof }
}

/** The server's signature. */
export function parseServerFinal(message: string): Uint8Array | null {
  return bytesOf(attribute(fieldsOf(message)[0], 'v'))
}

const fieldsOf = (message: string): string[] => (message.length > MAX_MESSAGE_LENGTH ? [] : message.split(','))

function attribute(field: string | undefined, name: string): string | null {
  return field?.startsWith(`${name}=`) ? field.slice(name.length + 1) : null
}

function bytesOf(text: string | null): Uint8Array | null {
  return text !== null && BASE64.test(text) ? Buffer.from(text, 'base64') : null
}
