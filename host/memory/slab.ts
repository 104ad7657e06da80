// Reference-counted memory for batches on their way from a socket to the disk and to consumers. It is reused instead of
// garbage collected, because the first touch of a page costs more than all later work on its bytes (measured: up to 5
// ms per MiB).
//
//   socket ──► frame ──► pending write ──► tail ──► response ──► socket      each retains, then releases
//
//   slab   │ frame a │ frame b │ frame c │ ······· │     shared by its pieces; free after the last release
//
// Code that keeps bytes beyond the call that supplied them must retain them, and release them exactly once. A missing
// release only costs memory until the garbage collector finds it. An early release would mix up the data of clients, so
// tests and the simulation run with `poisons`. Retaining or releasing bytes that are not pooled does nothing.

const MIN_SIZE = 64 * 1024

/** The size of the slabs that small pieces share. */
const SLAB_SIZE = 1024 * 1024
/** A larger piece gets memory of its own: cut from a slab, it would leave too much of it unused. */
export const MAX_CUT_SIZE = SLAB_SIZE / 4
const ALIGNMENT = 8
const POISON = 0xdb

class Slab extends ArrayBuffer {
  readonly pool: SlabPool
  refCount = 0
  /** The references that `retainCached` has added; a part of `refCount`. */
  cachedCount = 0
  /** The cache has released the slab, but other references keep it in use. */
  isPinned = false

  constructor(pool: SlabPool, size: number) {
    super(size)
    this.pool = pool
  }
}

/** Adds a reference: the bytes stay valid until the matching `release`. */
export function retain(bytes: Uint8Array): void {
  const memory = bytes.buffer
  if (memory instanceof Slab) memory.refCount++
}

/** Drops a reference. The caller must not use the bytes afterwards. */
export function release(bytes: Uint8Array): void {
  const memory = bytes.buffer
  if (memory instanceof Slab) releaseSlab(memory)
}

/** Retains bytes for a cache. Returns the memory that this costs: a slab's first piece costs the whole slab. */
export function retainCached(bytes: Uint8Array): number {
  const memory = bytes.buffer
  if (!(memory instanceof Slab)) return bytes.length
  memory.refCount++
  unpin(memory)
  return memory.cachedCount++ === 0 ? memory.byteLength : 0
}

/** Reverses `retainCached`. Returns the memory that no longer counts against the cache. */
export function releaseCached(bytes: Uint8Array): number {
  const memory = bytes.buffer
  if (!(memory instanceof Slab)) return bytes.length
  const size = --memory.cachedCount === 0 ? memory.byteLength : 0
  if (size > 0 && memory.refCount > 1) {
    memory.isPinned = true
    memory.pool.pinnedSize += size
  }
  releaseSlab(memory)
  return size
}

function unpin(slab: Slab): void {
  if (!slab.isPinned) return
  slab.isPinned = false
  slab.pool.pinnedSize -= slab.byteLength
}

/** Whether the bytes lie in a slab. Retaining them then pins only pieces of about the same age. */
export function isPooled(bytes: Uint8Array): boolean {
  return bytes.buffer instanceof Slab
}

/** Whether the caller holds the only reference to these pooled bytes, and so may overwrite them. */
export function isExclusive({ buffer }: Uint8Array): boolean {
  return buffer instanceof Slab && buffer.refCount === 1
}

export function releaseAll(chunks: readonly Uint8Array[]): void {
  for (let index = 0; index < chunks.length; index++) release(chunks[index]!)
}

function releaseSlab(slab: Slab): void {
  slab.refCount--
  if (slab.refCount > 0) return
  if (slab.refCount < 0) throw new Error(`assertion: bytes of a slab of ${slab.byteLength} are released twice`)
  unpin(slab)
  slab.pool.free(slab)
}

/** Free memory of one size. */
interface FreeList {
  readonly slabs: Slab[]
  /** The number of slabs that have stayed unused since the last `trim`. */
  idleCount: number
}

export class SlabPool {
  readonly #keepSize: number
  readonly #poisons: boolean
  /** Free slabs by size, which is a power of two. */
  readonly #free = new Map<number, FreeList>()
  #freeSize = 0
  #current: Slab | null = null
  #cutSize = 0
  /** Bytes of slabs that the cache has released but that slow consumers or slow writes still reference. */
  pinnedSize = 0

  /**
   * @param options.keepSize bytes of free memory to keep for reuse; the rest is garbage collected. Too little is
   *   expensive: at 32 MiB, twelve concurrent cold fetches cost 1.0 CPU s/GB and a peak of 260 MB instead of 0.6 and
   *   220 MB.
   * @param options.poisons overwrites freed memory, to expose any use after release
   */
  constructor(options: { readonly keepSize?: number; readonly poisons?: boolean } = {}) {
    this.#keepSize = options.keepSize ?? 128 * 1024 * 1024
    this.#poisons = options.poisons ?? false
  }

  /** Bytes of free memory kept for reuse. */
  get freeSize(): number {
    return this.#freeSize
  }

  /** Returns `size` uninitialised bytes, which the caller must release. */
  take(size: number): Buffer {
    const slab = this.#slab(size)
    slab.refCount = 1
    return Buffer.from(slab, 0, size)
  }

  /** Like `take`, but from a shared slab: for bytes that live about as long as those allocated around them. */
  cut(size: number): Buffer {
    if (size > MAX_CUT_SIZE) return this.take(size)
    let slab = this.#current
    if (slab === null || size > SLAB_SIZE - this.#cutSize) {
      if (slab !== null) releaseSlab(slab)
      slab = this.#slab(SLAB_SIZE)
      slab.refCount = 1
      this.#current = slab
      this.#cutSize = 0
    }
    const start = this.#cutSize
    this.#cutSize += (size + ALIGNMENT - 1) & -ALIGNMENT
    slab.refCount++
    return Buffer.from(slab, start, size)
  }

  /** Called by `release` only. */
  free(slab: Slab): void {
    if (this.#poisons) new Uint8Array(slab).fill(POISON)
    const size = slab.byteLength
    if (this.#freeSize + size > this.#keepSize) return
    this.#freeSize += size
    const free = this.#free.get(size)
    if (free === undefined) this.#free.set(size, { slabs: [slab], idleCount: 0 })
    else free.slabs.push(slab)
  }

  /** Drops the free slabs that have not been needed since the last call. */
  trim(): void {
    for (const [size, free] of this.#free) {
      free.slabs.splice(0, free.idleCount)
      this.#freeSize -= free.idleCount * size
      free.idleCount = free.slabs.length
    }
  }

  #slab(wanted: number): Slab {
    let size = MIN_SIZE
    while (size < wanted) size *= 2
    const free = this.#free.get(size)
    const slab = free?.slabs.pop()
    if (free === undefined || slab === undefined) return new Slab(this, size)
    free.idleCount = Math.min(free.idleCount, free.slabs.length)
    this.#freeSize -= size
    return slab
  }
}
