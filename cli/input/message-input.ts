// The input of `produce` and `queues send`: a file or the standard input, as lines or as one message.
//
// Input that is not lines of text should be refused before anything is stored. So a file is read twice, and the start
// of a pipe is held back. The rest of a pipe may never end, and is checked as it arrives.

import { createReadStream, fstatSync, openSync } from 'node:fs'
import { addAbortSignal, type Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../arguments.ts'
import { CommandFailure } from '../failure.ts'
import { chunksOf, type Line, type LineOptions, MAX_LINE_SIZE, readLines } from './lines.ts'

/** The first line of a pipe that stays open is delayed by this much. */
const HOLD_MS = 500
/** More than a topic takes as one record by default. */
const MAX_HELD_SIZE = 16 * 1024 * 1024
/** The memory of a line beside its bytes. */
const LINE_OVERHEAD = 200

export interface InputOptions extends Omit<LineOptions, 'signal'> {
  /** The input is one message, and nothing in it is changed. */
  readonly isWhole?: boolean | undefined
}

export interface MessageInput {
  readonly isTyped: boolean
  /** Rejects with CommandFailure, or with an AbortError. */
  read(signal: AbortSignal): AsyncGenerator<Line[]>
}

/** No file, or `-`, is the standard input. Rejects with UsageError or CommandFailure. */
export async function openInput(file: string | undefined, options: InputOptions): Promise<MessageInput> {
  const isStandard = file === undefined || file === '-'
  const fd = isStandard ? 0 : open(file)
  const stats = fstatSync(fd)
  if (stats.isDirectory()) throw new UsageError(`${file ?? 'the standard input'} is a directory`)
  const isChecked = !options.isWhole && !options.isRaw
  if (isChecked && stats.isFile()) {
    // With a start, the stream reads by position, and leaves the descriptor's own position where it is.
    const stream = createReadStream('', { fd, start: 0, autoClose: false })
    const lines = readLines(stream, { ...options, onWarning: undefined })
    while (!(await lines.next()).done);
  }
  const isTyped = isStandard && process.stdin.isTTY === true
  const read = (signal: AbortSignal) => {
    const stream = isStandard ? process.stdin : createReadStream(file, { fd })
    if (options.isWhole) return whole(addAbortSignal(signal, stream))
    const lines = readLines(stream, { ...options, signal })
    return isChecked && !isTyped && !stats.isFile() ? heldBack(lines) : lines
  }
  return { isTyped, read }
}

function open(file: string): number {
  try {
    return openSync(file, 'r')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    throw new UsageError(code === 'ENOENT' ? `${file}: no such file` : message)
  }
}

async function* whole(stream: Readable): AsyncGenerator<Line[]> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of chunksOf(stream)) {
    size += chunk.length
    if (size > MAX_LINE_SIZE) throw new CommandFailure(`the input is longer than ${MAX_LINE_SIZE} bytes`)
    chunks.push(chunk)
  }
  yield [{ number: 1, bytes: Buffer.concat(chunks) }]
}

/** Yields nothing until the input has ended, or until the time or the memory for holding it back is used up. */
async function* heldBack(batches: AsyncGenerator<Line[]>): AsyncGenerator<Line[]> {
  const held: Line[][] = []
  let next = batches.next()
  await next
  const timeIsUp = sleep(HOLD_MS, null, { ref: false })
  for (let size = 0; size < MAX_HELD_SIZE; next = batches.next()) {
    const result = await Promise.race([timeIsUp, next])
    if (result === null || result.done) break
    held.push(result.value)
    for (const { bytes } of result.value) size += bytes.length + LINE_OVERHEAD
  }
  // A failure of this read is thrown below, after the lines that precede it.
  next.catch(() => {})
  yield* held.splice(0)
  const result = await next
  if (!result.done) yield result.value
  yield* batches
}
