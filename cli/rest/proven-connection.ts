// Connections to a port of this machine on which the listener has proved that it knows a secret
// (host/connection-proof.ts). The proof holds for one connection, so the secret has to use that very one.

import { randomBytes, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { PROOF_PATH, proofOf } from '../../host/connection-proof.ts'
import { addressOf } from '../../host/real/socket-facts.ts'
import { CommandFailure } from '../failure.ts'

/** A node that is starting waits for up to 10 s for its setup. */
const TIMEOUT_MS = 30_000
const MAX_RESPONSE_SIZE = 8192

export type Secret = { readonly password: string } | { readonly token: string }

/** Whether the URL leads to this machine without TLS, where any user may be the one who listens. */
export const isLocalPort = (url: string): boolean => /^http:\/\/(127\.[\d.]+|localhost|\[::1\])(:\d+)?$/.test(url)

/** Resolves to null if the listener has not proved it. Rejects with a socket's error, or if the listener is busy. */
export async function provenConnection(url: string, secret: Secret): Promise<Socket | null> {
  const { hostname, port } = new URL(url)
  const socket = connect({ host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 80), noDelay: true })
  const timer = setTimeout(() => socket.destroy(new Error('no response in time')), TIMEOUT_MS)
  let isProven = false
  try {
    await once(socket, 'connect')
    isProven = await challenge(url, socket, secret)
    return isProven ? socket : null
  } finally {
    clearTimeout(timer)
    if (!isProven) socket.destroy()
  }
}

async function challenge(url: string, socket: Socket, secret: Secret): Promise<boolean> {
  const nonce = randomBytes(16).toString('hex')
  const [key, claims] =
    'token' in secret ? [secret.token, /^[^.]*(?=\.)/.exec(secret.token)?.[0] ?? ''] : [secret.password]
  const server = addressOf(socket.remoteAddress, socket.remotePort)
  const expected = Buffer.from(proofOf(key, nonce, server, addressOf(socket.localAddress, socket.localPort)))
  const headers = { 'content-type': 'application/json', connection: 'keep-alive' }
  const outgoing = request(url + PROOF_PATH, { method: 'POST', headers, createConnection: () => socket })
  // The request lets go of the socket before it closes.
  const released = new Promise((resolve) => outgoing.once('close', resolve))
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    outgoing.on('response', resolve).on('error', reject)
    outgoing.end(JSON.stringify({ nonce, token_claims: claims }))
  })
  if (response.statusCode === 429 || response.statusCode === 503) {
    throw new CommandFailure(`${url} cannot serve now (status ${response.statusCode}); try again`)
  }
  let text = ''
  for await (const chunk of response) {
    text += chunk
    if (text.length > MAX_RESPONSE_SIZE) return false
  }
  await released
  const proofs = text.match(/\b[0-9a-f]{64}\b/g) ?? []
  return proofs.some((proof) => timingSafeEqual(Buffer.from(proof), expected))
}
