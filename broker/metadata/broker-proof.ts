// How a broker shows another one that it is a broker, also where nobody logs in and the nodes share no secret.
//
// Each process has an Ed25519 key of its own, and registers the hash of the public key as its incarnation id. Its proof
// for a peer is the public key and a signature of that peer's incarnation id. So the metadata log reveals no proof, and
// whoever has taken over the address of an ended process gets one that no running process accepts.

import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto'
import { isSameSecret } from '../../client/connection/sasl/scram-keys.ts'
import type { Random } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { awaitsUpgrade, isKafka, predates } from './features.ts'
import type { MetadataImage } from './image.ts'

/** The sender's id, and either its public key and signature or, as release 0.8 sends it, its incarnation id. */
const PROOF = /^__milena_broker:(\d{1,10}):(?:([\w-]{43}):([\w-]{86})|([\w-]{22}))$/
const UUID_SIZE = 16

interface Remembered {
  /** Of the peer. */
  readonly incarnationId: string
  readonly proof: string
}

export class BrokerProofs {
  /** New with every process. */
  readonly incarnationId: string
  readonly #nodeId: number
  readonly #metadata: { readonly image: MetadataImage }
  readonly #privateKey: KeyObject
  readonly #publicKey: string
  /** Both by broker id, because a signature is too slow for each request. */
  readonly #sent = new Map<number, Remembered>()
  readonly #accepted = new Map<number, Remembered>()

  constructor(random: Random, nodeId: number, metadata: { readonly image: MetadataImage }) {
    this.#nodeId = nodeId
    this.#metadata = metadata
    const key = sha256(randomUuid(random))
    this.#privateKey = createPrivateKey({ key, format: 'raw-private', asymmetricKeyType: 'ed25519' })
    this.#publicKey = createPublicKey(this.#privateKey).export({ format: 'raw-public' }).toString('base64url')
    this.incarnationId = incarnationIdOf(this.#publicKey)
  }

  /** Must be sent only to that broker's registered address. Null for a broker that is unknown or Kafka's. */
  proofFor(receiverId: number): string | null {
    const receiver = this.#metadata.image.brokers.get(receiverId)
    if (receiver === undefined || isKafka(receiver)) return null
    const prefix = `__milena_broker:${this.#nodeId}`
    if (predates(receiver, 'signedProofs')) return `${prefix}:${this.incarnationId}`
    const { incarnationId } = receiver
    const known = this.#sent.get(receiverId)
    if (known?.incarnationId === incarnationId) return known.proof
    const signature = sign(null, signedText(incarnationId), this.#privateKey).toString('base64url')
    const proof = `${prefix}:${this.#publicKey}:${signature}`
    this.#sent.set(receiverId, { incarnationId, proof })
    return proof
  }

  /** Whether `proof` is that of a registered broker for this process. */
  accepts(proof: string | null): boolean {
    const match = proof === null ? null : PROOF.exec(proof)
    if (proof === null || match === null) return false
    const [, senderId, publicKey = '', signature = '', unsignedId] = match
    const { brokers } = this.#metadata.image
    const sender = brokers.get(Number(senderId))
    if (sender === undefined) return false
    const { id, incarnationId } = sender
    if (unsignedId !== undefined)
      return awaitsUpgrade(brokers, 'signedProofs') && isSameSecret(incarnationId, unsignedId)
    const known = this.#accepted.get(id)
    if (known?.incarnationId === incarnationId) return isSameSecret(known.proof, proof)
    if (incarnationIdOf(publicKey) !== incarnationId) return false
    const raw = Buffer.from(publicKey, 'base64url')
    const key = createPublicKey({ key: raw, format: 'raw-public', asymmetricKeyType: 'ed25519' })
    if (!verify(null, signedText(this.incarnationId), key, Buffer.from(signature, 'base64url'))) return false
    this.#accepted.set(id, { incarnationId, proof })
    return true
  }
}

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest()

const incarnationIdOf = (publicKey: string): string => sha256(publicKey).toString('base64url', 0, UUID_SIZE)

const signedText = (receiverIncarnationId: string): Buffer => Buffer.from(`milena broker to ${receiverIncarnationId}`)
