// Uploads an object and reads its end back, which shows that the store has it at its full length.

import { type ObjectStore, StoreError } from '../../host/object-store.ts'

const VERIFIED_SIZE = 4096

/** Rejects with StoreError. */
export async function putVerified(store: ObjectStore, key: string, parts: readonly Uint8Array[]): Promise<void> {
  const size = parts.reduce((all, { length }) => all + length, 0)
  await store.put(key, parts)
  const end = parts.at(-1)!.subarray(-VERIFIED_SIZE)
  const stored = await store.get(key, size - end.length, end.length)
  if (Buffer.compare(stored, end) !== 0) throw new StoreError('damaged', `the store has changed ${key}`)
}
