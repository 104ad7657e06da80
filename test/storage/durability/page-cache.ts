// A page cache for a simulated machine, which tells the writes that would have to wait for a read on Linux.

import type { DiskFile } from '../../../host/disk.ts'
import { PAGE_SIZE } from '../../../host/disk.ts'
import type { SimulatedNode } from '../../../host/simulated/node.ts'

export interface WaitingWrite {
  readonly name: string
  readonly position: number
  readonly isBlocking: boolean
}

/**
 * Watches the files that are opened from now on. A page is evicted `keptMs` after its last use. A write waits if it
 * changes a part of an evicted page with data, or, as on XFS, while the thread pool reads the file.
 */
export function waitingWrites({ host: { disk, clock } }: SimulatedNode, keptMs: number, pageSize = PAGE_SIZE) {
  const found: WaitingWrite[] = []
  const usedMs = new Map<string, number>()
  const pageOf = (position: number) => Math.floor(position / pageSize)
  const sizeOf = (chunks: readonly Uint8Array[]) => chunks.reduce((size, { length }) => size + length, 0)

  const use = ({ path }: DiskFile, position: number, size: number): void => {
    for (let page = pageOf(position); page * pageSize < position + size; page++) {
      usedMs.set(`${path}:${page}`, clock.monotonic())
    }
  }
  const check = (file: DiskFile, position: number, size: number, isBlocking: boolean): void => {
    const needsRead = (edge: number) =>
      edge % pageSize !== 0 &&
      pageOf(edge) * pageSize < file.size() &&
      clock.monotonic() - (usedMs.get(`${file.path}:${pageOf(edge)}`) ?? Number.NEGATIVE_INFINITY) >= keptMs
    const waits = file.isBeingRead || needsRead(position) || needsRead(position + size)
    if (size > 0 && waits) found.push({ name: file.path.split('/').at(-1)!, position, isBlocking })
  }

  const open = disk.open.bind(disk)
  disk.open = (path, mode) => {
    const file = open(path, mode)
    const [read, readSync] = [file.read.bind(file), file.readSync.bind(file)]
    const [write, writeSync] = [file.write.bind(file), file.writeSync.bind(file)]
    const truncate = file.truncate.bind(file)
    file.truncate = (size) => {
      // The pages that this adds are holes, which need no read.
      const end = Math.ceil(file.size() / pageSize) * pageSize
      use(file, end, size - end)
      truncate(size)
    }
    file.readSync = (target, position) => {
      use(file, position, target.length)
      return readSync(target, position)
    }
    file.read = (target, position, done) =>
      read(target, position, (error, size) => {
        use(file, position, size)
        done(error, size)
      })
    file.writeSync = (chunks, position) => {
      check(file, position, sizeOf(chunks), true)
      use(file, position, sizeOf(chunks))
      writeSync(chunks, position)
    }
    file.write = (chunks, position, done) => {
      check(file, position, sizeOf(chunks), false)
      write(chunks, position, (error) => {
        use(file, position, sizeOf(chunks))
        done(error)
      })
    }
    return file
  }
  return found
}
