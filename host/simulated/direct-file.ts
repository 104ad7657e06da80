// A simulated handle for direct writes. It fails the run on a write that Linux would refuse as misaligned.

import type { DirectFile, DirectIo, DirectMode, DiskCallback, DiskError } from '../disk.ts'
import type { PoolCall } from './disk-options.ts'
import type { FileContent } from './file.ts'
import type { FileSession } from './file-session.ts'
import type { Medium } from './medium.ts'

const alignedMemory = new WeakSet<ArrayBufferLike>()

export function simulatedDirectIo(blockSize: number): DirectIo {
  const allocate = (size: number): Uint8Array => {
    const bytes = new Uint8Array(size)
    alignedMemory.add(bytes.buffer)
    return bytes
  }
  return { blockSize, allocate }
}

interface Target {
  readonly path: string
  readonly session: FileSession
  readonly medium: Medium
  readonly content: FileContent
  readonly blockSize: number
  write(bytes: Uint8Array, position: number): DiskError | null
  close(): void
}

export class SimulatedDirectFile implements DirectFile {
  readonly #target: Target
  readonly #mode: DirectMode
  readonly #call: PoolCall
  #isClosed = false

  constructor(target: Target, mode: DirectMode) {
    this.#target = target
    this.#mode = mode
    this.#call = mode === 'durable' ? 'sync' : 'write'
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    const error = this.#write(this.#checked(chunks, position), position)
    this.#target.session.block(this.#call, this.#target.medium)
    if (error !== null) throw error
  }

  write(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    const { path, session, content } = this.#target
    const bytes = this.#checked(chunks, position)
    const write = { isDirect: true, position, end: position + bytes.length }
    content.writesInFlight.add(write)
    const untrack = session.track((hasLostPower) => {
      content.writesInFlight.delete(write)
      this.#interrupt(bytes, position, hasLostPower)
    })
    session.later(this.#call, this.#target.medium, () => {
      untrack()
      content.writesInFlight.delete(write)
      if (!bytes.equals(Buffer.concat(chunks))) throw new Error(`${path}: the memory of a direct write was reused`)
      done(this.#write(bytes, position))
    })
  }

  close(): void {
    if (!this.#isClosed) this.#target.close()
    this.#isClosed = true
  }

  #checked(chunks: readonly Uint8Array[], position: number): Buffer {
    const { path, session, content, blockSize } = this.#target
    if (this.#isClosed) throw new Error(`${path} is used after its close`)
    const isAligned = ({ buffer, byteOffset, length }: Uint8Array) =>
      alignedMemory.has(buffer) && byteOffset % blockSize === 0 && length % blockSize === 0
    if (position % blockSize !== 0 || !chunks.every(isAligned)) throw new Error(`${path}: a direct write is misaligned`)
    const bytes = Buffer.concat(chunks)
    content.checkUnmixed(path, { isDirect: true, position, end: position + bytes.length })
    session.directWriteCounts[this.#mode]++
    return bytes
  }

  #write(bytes: Uint8Array, position: number): DiskError | null {
    const { path, session, content } = this.#target
    const error = this.#target.write(bytes, position)
    if (error !== null || this.#mode === 'plain') return error
    const syncError = session.attempt('sync', path)
    if (syncError === null) content.persist(bytes, position)
    return syncError
  }

  /** Some blocks are written. A power failure may also destroy all of the next one, if the write changes it. */
  #interrupt(bytes: Buffer, position: number, hasLostPower: boolean): void {
    const { medium, content, blockSize } = this.#target
    const { random } = medium
    const size = random.pick([0, bytes.length, blockSize * random.below(bytes.length / blockSize)])
    if (size > 0) this.#target.write(bytes.subarray(0, size), position)
    if (!hasLostPower || size === bytes.length) return
    const block = Buffer.alloc(blockSize)
    content.read(block, position + size)
    if (!block.equals(bytes.subarray(size, size + blockSize))) this.#target.write(block.fill(0xa5), position + size)
  }
}
