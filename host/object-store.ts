// A store of immutable objects, such as a bucket of S3. Tiered storage needs nothing else of it: no conditional write,
// no rename and no multipart upload.
//
// Every call has a deadline, and rejects with StoreError. A `put` or `delete` that has failed may still take effect,
// at any later time.

export interface ObjectStore {
  /** Resolves when the store has checked the joined parts against their checksum, and holds them durably. */
  put(key: string, parts: readonly Uint8Array[]): Promise<void>
  /** Resolves to exactly `size` bytes, which is at least 1. They belong to the caller. */
  get(key: string, position: number, size: number): Promise<Uint8Array>
  /** One page of the objects whose keys begin with `prefix` and sort after `after`, in the order of their keys. */
  list(prefix: string, after: string): Promise<ObjectPage>
  /** Succeeds also if the object does not exist. */
  delete(key: string): Promise<void>
}

export interface StoredObject {
  readonly key: string
  readonly size: number
}

export interface ObjectPage {
  /** Empty only on the last page. */
  readonly objects: readonly StoredObject[]
  readonly isLast: boolean
}

/** `missing`: there is no such object. `damaged`: it is too short, or fails its checksum. `failed`: anything else. */
export type StoreErrorReason = 'missing' | 'damaged' | 'failed'

export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly reason: StoreErrorReason

  constructor(reason: StoreErrorReason, message: string) {
    super(message)
    this.reason = reason
  }
}

/** The store throttles, has an internal error or cannot be reached, so the same request may succeed later. */
export class StoreUnavailable extends StoreError {
  constructor(message: string) {
    super('failed', message)
  }
}

/** The store has moved the object to an archive. It is not lost, but cannot be read until someone retrieves it. */
export class ObjectArchived extends StoreError {
  constructor(message: string) {
    super('failed', message)
  }
}

export async function* listAll(store: ObjectStore, prefix: string, after = ''): AsyncGenerator<StoredObject> {
  for (let last = after; ;) {
    const { objects, isLast } = await store.list(prefix, last)
    yield* objects
    if (isLast) return
    const next = objects.at(-1)?.key ?? last
    if (next <= last) throw new StoreError('failed', `the listing of ${prefix} does not advance`)
    last = next
  }
}
