// Cuts a file into pieces of whole lines, each small enough for one request. It decodes nothing, so the broker sees the
// bytes as they are.

const NEWLINE = 0x0a
const CHUNK_SIZE = 1024 * 1024
/** The limits of one request of an import. */
const MAX_LINES = 10_000
const MAX_LINE_SIZE = 8 * 1024 * 1024

export interface Chunk {
  readonly data: Blob
  readonly firstLine: number
  /** The position in the file after this chunk. */
  readonly end: number
}

export async function* lineChunks(file: Blob): AsyncGenerator<Chunk> {
  let firstLine = 1
  for (let start = 0; start < file.size;) {
    const lines = (await linesAt(file, start, CHUNK_SIZE)) ?? (await linesAt(file, start, MAX_LINE_SIZE))
    if (lines === null) throw new Error(`Line ${firstLine} is longer than 8 MiB.`)
    const end = start + lines.size
    yield { data: file.slice(start, end), firstLine, end }
    firstLine += lines.count
    start = end
  }
}

/** The whole lines within `maxSize` bytes; null if the first is longer. */
async function linesAt(file: Blob, start: number, maxSize: number) {
  const bytes = new Uint8Array(await file.slice(start, start + maxSize).arrayBuffer())
  const isFileEnd = start + bytes.length === file.size
  let [size, count] = [0, 0]
  for (; count < MAX_LINES && size < bytes.length; count++) {
    const newline = bytes.indexOf(NEWLINE, size)
    if (newline === -1 && !isFileEnd) break
    size = newline === -1 ? bytes.length : newline + 1
  }
  return count === 0 ? null : { size, count }
}
