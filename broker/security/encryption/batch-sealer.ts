// Seals and opens the batches of one partition with AES-256-GCM (layout: protocol/records/sealed.ts).
//
// Nonces are random, which NIST SP 800-38D allows for 2³² messages under one key. So each partition and each range of
// 2³⁰ offsets has its own key, derived from the topic's data key by HKDF-SHA-256. That also ties a batch to its topic
// and partition. Everything before the nonce is authenticated, except the leader epoch and the outer checksum.

import { createCipheriv, createDecipheriv, createSecretKey, hkdfSync, type KeyObject } from 'node:crypto'
import { ALGORITHM, isAuthentic, KEY_SIZE, NONCE_SIZE } from '../../../host/aes-gcm.ts'
import type { Random } from '../../../host/host.ts'
import { free } from '../../../host/memory/free.ts'
import { batchBaseOffset, computeCrc, viewOf } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import * as at from '../../../protocol/records/layout.ts'
import * as sealed from '../../../protocol/records/sealed.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'

const OFFSETS_PER_KEY = 2 ** 30
const MAX_CACHED_KEYS = 16
/** Random bytes are read for this many nonces at once, to save a system call for each batch. */
const NONCES_PER_FILL = 256

/** Below this size, freeing a buffer at once costs more than it saves. */
const FREED_FROM_SIZE = 8192

const associatedData = new Uint8Array(sealed.NONCE)

export interface DataKeys {
  /** The version for new batches. Throws KeyUnavailable. */
  readonly currentVersion: number
  /** Throws KeyUnavailable. */
  keyOf(version: number): Uint8Array
}

/** The random nonces of one broker. */
export class Nonces {
  readonly #random: Random
  #unused: Uint8Array = new Uint8Array(0)

  constructor(random: Random) {
    this.#random = random
  }

  next(): Uint8Array {
    if (this.#unused.length === 0) this.#unused = this.#random.fill(new Uint8Array(NONCES_PER_FILL * NONCE_SIZE))
    const nonce = this.#unused.subarray(0, NONCE_SIZE)
    this.#unused = this.#unused.subarray(NONCE_SIZE)
    return nonce
  }
}

export class BatchSealer {
  readonly #keys: DataKeys
  readonly #nonces: Nonces
  readonly #topicId: string
  readonly #partition: number
  /** Derived keys, the latest first. */
  readonly #derived: { readonly version: number; readonly range: number; readonly key: KeyObject }[] = []

  constructor(keys: DataKeys, nonces: Nonces, topicId: string, partition: number) {
    this.#keys = keys
    this.#nonces = nonces
    this.#topicId = topicId
    this.#partition = partition
  }

  /** See LogCipher.seal. */
  seal(clear: Uint8Array, target: Uint8Array): void {
    const version = this.#keys.currentVersion
    const view = viewOf(target)
    target.set(clear.subarray(0, at.RECORDS))
    const attributes = view.getInt16(at.ATTRIBUTES)
    // `open` clears the flag, also where the client had set it.
    const clearCrc = (attributes & sealed.SEALED_FLAG) === 0 ? view.getUint32(at.CRC) : crcWithoutFlag(clear)
    view.setInt32(at.BATCH_LENGTH, target.length - at.LOG_OVERHEAD)
    view.setInt16(at.ATTRIBUTES, attributes | sealed.SEALED_FLAG)
    view.setUint32(at.RECORDS, (sealed.SEALED_MAGIC << 8) | sealed.SEALED_FORMAT)
    view.setUint32(sealed.KEY_VERSION, version)
    view.setUint32(sealed.CLEAR_CRC, clearCrc)
    const nonce = this.#nonces.next()
    target.set(nonce, sealed.NONCE)
    const cipher = createCipheriv(ALGORITHM, this.#keyFor(version, batchBaseOffset(view, 0)), nonce)
    cipher.setAAD(associatedDataOf(target))
    const ciphertext = cipher.update(clear.subarray(at.RECORDS))
    target.set(ciphertext, sealed.CIPHERTEXT)
    freeIfLarge(ciphertext)
    cipher.final()
    target.set(cipher.getAuthTag(), target.length - sealed.TAG_SIZE)
    view.setUint32(at.CRC, computeCrc(target, view, 0))
  }

  /** See LogCipher.open. Nothing is written to `target` unless the batch is authentic. The two may overlap. */
  open(stored: Uint8Array, target: Uint8Array): void {
    const view = viewOf(stored)
    const offset = batchBaseOffset(view, 0)
    const format = view.getUint8(sealed.FORMAT)
    if (format !== sealed.SEALED_FORMAT) {
      const readable = `this release reads format ${sealed.SEALED_FORMAT}`
      throw new KeyUnavailable(`the batch at offset ${offset} is sealed in format ${format}, and ${readable}`)
    }
    if (stored.length < at.RECORDS + sealed.SEALED_OVERHEAD) throw notAuthentic(offset)
    const key = this.#keyFor(view.getUint32(sealed.KEY_VERSION), offset)
    const decipher = createDecipheriv(ALGORITHM, key, stored.subarray(sealed.NONCE, sealed.CIPHERTEXT))
    decipher.setAAD(associatedDataOf(stored)).setAuthTag(stored.subarray(-sealed.TAG_SIZE))
    const records = decipher.update(stored.subarray(sealed.CIPHERTEXT, -sealed.TAG_SIZE))
    if (!isAuthentic(decipher)) throw notAuthentic(offset)
    const [attributes, clearCrc] = [view.getInt16(at.ATTRIBUTES), view.getUint32(sealed.CLEAR_CRC)]
    target.set(stored.subarray(0, at.RECORDS))
    target.set(records, at.RECORDS)
    freeIfLarge(records)
    const clearView = viewOf(target)
    clearView.setInt32(at.BATCH_LENGTH, target.length - at.LOG_OVERHEAD)
    clearView.setInt16(at.ATTRIBUTES, attributes & ~sealed.SEALED_FLAG)
    clearView.setUint32(at.CRC, clearCrc)
  }

  #keyFor(version: number, baseOffset: number): KeyObject {
    const range = Math.floor(baseOffset / OFFSETS_PER_KEY)
    for (const derived of this.#derived) if (derived.version === version && derived.range === range) return derived.key
    const info = `milena/batch/1/${this.#topicId}/${this.#partition}/${range}`
    const key = createSecretKey(new Uint8Array(hkdfSync('sha256', this.#keys.keyOf(version), '', info, KEY_SIZE)))
    if (this.#derived.unshift({ version, range, key }) > MAX_CACHED_KEYS) this.#derived.pop()
    return key
  }
}

function freeIfLarge(bytes: Uint8Array): void {
  if (bytes.length >= FREED_FROM_SIZE) free(bytes)
}

/** Valid until the next call. */
function associatedDataOf(batch: Uint8Array): Uint8Array {
  associatedData.set(batch.subarray(0, sealed.NONCE))
  return associatedData.fill(0, at.LEADER_EPOCH, at.MAGIC).fill(0, at.CRC, at.ATTRIBUTES)
}

function crcWithoutFlag(clear: Uint8Array): number {
  const copy = new Uint8Array(clear)
  const view = viewOf(copy)
  view.setInt16(at.ATTRIBUTES, view.getInt16(at.ATTRIBUTES) & ~sealed.SEALED_FLAG)
  return computeCrc(copy, view, 0)
}

function notAuthentic(offset: number): CorruptBatch {
  return new CorruptBatch(`the batch at offset ${offset} was changed, or was sealed with another key`)
}
