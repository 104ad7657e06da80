// What a log needs to keep its batches encrypted (protocol/records/sealed.ts). broker/security/encryption/ implements
// it.

import { batchSize, viewOf } from '../protocol/records/batch.ts'
import { isSealed, SEALED_OVERHEAD } from '../protocol/records/sealed.ts'

/** A key that is needed is not available at present. The stored batches are intact. */
export class KeyUnavailable extends Error {
  override readonly name = 'KeyUnavailable'
}

export interface LogCipher {
  /** Why the leader must not append; null if it may, and `seal` works. */
  readonly appendProblem: string | null
  /** Why a follower must not copy from the current leader; null if it may. */
  readonly copyProblem: string | null
  /** The keys are being loaded and no attempt has failed, so it is worth waiting for `loadKeys`. */
  readonly isLoading: boolean
  /** Resolves within seconds, also after a failure. The log may then have another cipher, or none. */
  loadKeys(): Promise<void>
  /** Seals one batch with its final header into `target`, which is SEALED_OVERHEAD larger. Throws KeyUnavailable. */
  seal(clear: Uint8Array, target: Uint8Array): void
  /**
   * The reverse of `seal`; `target` may overlap `sealed`. Throws KeyUnavailable, or CorruptBatch if the batch was
   * changed or belongs elsewhere.
   */
  open(sealed: Uint8Array, target: Uint8Array): void
}

export interface CipherOwner {
  readonly topic: string
  readonly topicId: string | null
  readonly partition: number
  readonly config: { readonly isEncrypted: boolean; readonly encryptedWithTopicId: string | null }
}

export interface LogCiphers {
  /** null for a log that is known not to be encrypted. */
  of(log: CipherOwner): LogCipher | null
  /** A follower has received sealed batches, which proves that the topic is encrypted. */
  onSealedCopied(log: CipherOwner): void
}

export interface BatchAt {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly position: number
}

/** The batch itself if it is not sealed, otherwise a clear copy. Throws as LogCipher.open. */
export function inClear(cipher: LogCipher | null, batch: BatchAt): BatchAt {
  const { bytes, view, position } = batch
  if (!isSealed(view, position)) return batch
  const size = batchSize(view, position)
  const clear = new Uint8Array(Math.max(0, size - SEALED_OVERHEAD))
  required(cipher).open(bytes.subarray(position, position + size), clear)
  return { bytes: clear, view: viewOf(clear), position: 0 }
}

/** A sealed copy of one batch. Throws KeyUnavailable. */
export function sealedCopy(cipher: LogCipher | null, clear: Uint8Array): Uint8Array {
  const sealed = new Uint8Array(clear.length + SEALED_OVERHEAD)
  required(cipher).seal(clear, sealed)
  return sealed
}

/** Resolves within seconds. A wait for the catalog, which gives the log its cipher, is followed by one for the keys. */
export async function whenKeysLoaded(log: { readonly cipher: LogCipher | null }): Promise<void> {
  const { cipher } = log
  await cipher?.loadKeys()
  if (log.cipher !== cipher) await log.cipher?.loadKeys()
}

export function required(cipher: LogCipher | null): LogCipher {
  if (cipher === null) throw new KeyUnavailable('a batch is encrypted, but the catalog has no key for its topic')
  return cipher
}
