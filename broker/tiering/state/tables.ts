// A large state as tables of small rows, so that it is compared, encoded and decoded a few rows at a time, and only
// where it has changed. The changes between two states are a series of frames:
//
//   size (int32) │ gzip of the JSON array [[TABLE, KEY, PATCH], …]

import { gunzipSync, gzipSync } from 'node:zlib'
import type { Host } from '../../../host/host.ts'
import { type Coroutine, TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { type Patch, patched, patchOf } from './patches.ts'

/** So much JSON takes about half a millisecond to compress or to parse. */
const FRAME_LENGTH = 32 * 1024
/** Only a single row makes a frame larger, and it has to fit into a string. */
const MAX_FRAME_SIZE = 256 * 1024 * 1024
const SIZE_BYTES = 4

/** For the work on a cluster's state, which grows with its partitions and groups. */
export const pointBudget = (host: Pick<Host, 'timers'>) => new TimeBudget(host, 'background', 'restore point')

type Change = readonly [table: string, key: string, patch: Patch]

/** `Rows` gives the type of each table's rows. A row is JSON, and is never modified. */
export class Tables<Rows> {
  readonly #tables = new Map<string, Map<string, unknown>>()

  rows<Name extends keyof Rows & string>(name: Name): Map<string, Rows[Name]> {
    // The table's name says what its rows are.
    return this.#table(name) as Map<string, Rows[Name]>
  }

  list<Name extends keyof Rows & string>(name: Name): Rows[Name][] {
    return [...this.rows(name).values()]
  }

  *fill<Name extends keyof Rows & string>(
    name: Name,
    rows: readonly Rows[Name][],
    keyOf: (row: Rows[Name]) => string,
  ): Coroutine {
    const table = this.rows(name)
    for (const row of rows) {
      table.set(keyOf(row), row)
      yield
    }
  }

  *equals(other: Tables<Rows>): Coroutine<boolean> {
    for (const change of this.#changesSince(other)) {
      if (change !== null) return false
      yield
    }
    return true
  }

  /** The frames that turn `earlier` into this state. */
  *encode(earlier = new Tables<Rows>()): Coroutine<Buffer[]> {
    const frames: Buffer[] = []
    let json = ''
    for (const change of this.#changesSince(earlier)) {
      if (change !== null) json += `${json && ','}${JSON.stringify(change)}`
      if (json.length >= FRAME_LENGTH) {
        frames.push(frameOf(json))
        json = ''
      }
      yield
    }
    return json === '' ? frames : [...frames, frameOf(json)]
  }

  /** The frames must have passed a checksum, or come from a broker. */
  *apply(frames: Uint8Array): Coroutine {
    for (let rest = Buffer.from(frames.buffer, frames.byteOffset, frames.length); rest.length > 0;) {
      const end = SIZE_BYTES + rest.readUInt32BE(0)
      const json = gunzipSync(rest.subarray(SIZE_BYTES, end), { maxOutputLength: MAX_FRAME_SIZE })
      const changes: Change[] = JSON.parse(json.toString())
      for (const [name, key, patch] of changes) {
        const table = this.#table(name)
        const row = patched(table.get(key), patch)
        if (row === undefined) table.delete(key)
        else table.set(key, row)
        yield
      }
      rest = rest.subarray(end)
    }
  }

  #table(name: string): Map<string, unknown> {
    if (!this.#tables.has(name)) this.#tables.set(name, new Map())
    return this.#tables.get(name)!
  }

  /** Yields null for a row that is the same. */
  *#changesSince(earlier: Tables<Rows>): Generator<Change | null> {
    for (const name of new Set([...this.#tables.keys(), ...earlier.#tables.keys()])) {
      const [before, after] = [earlier.#table(name), this.#table(name)]
      for (const [key, row] of after) {
        const patch = patchOf(before.get(key), row)
        yield patch && [name, key, patch]
      }
      for (const key of before.keys()) yield after.has(key) ? null : [name, key, []]
    }
  }
}

function frameOf(changes: string): Buffer {
  const json = Buffer.from(`[${changes}]`)
  if (json.length > MAX_FRAME_SIZE) throw new Error(`one group or entry takes more than ${MAX_FRAME_SIZE} bytes`)
  const frame = Buffer.concat([Buffer.alloc(SIZE_BYTES), gzipSync(json, { level: 1 })])
  frame.writeUInt32BE(frame.length - SIZE_BYTES)
  return frame
}
