// The last records of a saved log, which are too few for an object of their own. A broker puts those of many
// partitions into one pack, in the order of their keys. A pack has no index: only a restore point says what is where.
//
//   one log   ├── its tier or its copy ──┼─ piece ─┼ piece ┼ piece ┤      the pieces are the log's tail
//                                             │        │       │
//   packs                                 [▒▒███▒▒] [▒▒█▒▒] [▒█▒▒▒]

import type { Random } from '../../host/host.ts'
import { type ObjectStore, StoreError } from '../../host/object-store.ts'
import { mapInWindows } from '../../host/scheduling/in-windows.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { openSegment } from './backup-copy.ts'

export const PACKS_PREFIX = 'v1/packs/'
const NAME = /^(\d+)-(\d+|state)-[0-9a-f]+\.pack$/
const UNIQUE_BYTES = 8
/** The tails of a group are held in memory together. */
const GROUP_SIZE = 32 * 1024 * 1024
const PARALLEL_PACKS = 8

export interface PackRange {
  /** The last part of the object's key. */
  readonly pack: string
  readonly position: number
  readonly size: number
  readonly crc: number
}

/** Whole batches, of which the last ends at `endOffset`. */
export interface Piece extends PackRange {
  readonly baseOffset: number
  readonly endOffset: number
}

export interface Tail {
  /** Encrypts each piece, as the key of a copy does its segments. */
  readonly key: string | null
  /** The offset after the last batch that belongs to a transaction, or 0. */
  readonly transactionalEnd: number
  /** At least one. They adjoin, and the first may begin below the start of the log. */
  readonly pieces: readonly Piece[]
}

type TailEntry = readonly [partitionKey: string, saved: { readonly tail?: Tail }]

/** The batches of each piece, or why the bucket has lost them. */
export type ReadPieces = ReadonlyMap<Piece, Uint8Array | StoreError>

export const packKey = (name: string): string => PACKS_PREFIX + name

/** `marker` is that of the barrier. The writer is a broker, or `state` for a layer of snapshots. */
export function newPackName(marker: string, writer: number | 'state', random: Random): string {
  const unique = Buffer.from(random.fill(new Uint8Array(UNIQUE_BYTES))).toString('hex')
  return `${marker.split('-')[0]}-${writer}-${unique}.pack`
}

/** null for a name that this release does not write. */
export function parsePackName(name: string): { readonly sequence: number; readonly writer: string } | null {
  const found = NAME.exec(name)
  return found && { sequence: Number(found[1]), writer: found[2]! }
}

export const tailSize = (tail: Pick<Tail, 'pieces'> | undefined): number =>
  tail?.pieces.reduce((all, { size }) => all + size, 0) ?? 0

/** Divides partitions, with or without a tail, into groups whose pieces lie side by side in the same packs. */
export function tailGroups<Entry extends TailEntry>(entries: readonly Entry[]): Entry[][] {
  const brokerOf = ([, { tail }]: Entry) => tail && parsePackName(tail.pieces[0]!.pack)?.writer
  const sorted = entries.toSorted(([a], [b]) => (a < b ? -1 : 1))
  const groups: Entry[][] = []
  let room = -1
  for (const entry of [...Map.groupBy(sorted, brokerOf).values()].flat()) {
    const size = tailSize(entry[1].tail)
    if (size > room) {
      groups.push([])
      room = GROUP_SIZE
    }
    groups.at(-1)!.push(entry)
    room -= size
  }
  return groups
}

/** Sends one request for each pack. Rejects with StoreError if the store fails. */
export async function readTails(store: Pick<ObjectStore, 'get'>, group: readonly TailEntry[]): Promise<ReadPieces> {
  const wanted = group.flatMap(([, { tail }]) => tail?.pieces.map((piece) => ({ tail, piece })) ?? [])
  const read = new Map<Piece, Uint8Array | StoreError>()
  const readPack = async ([pack, parts]: [string, typeof wanted]): Promise<void> => {
    const start = parts.reduce((least, { piece }) => Math.min(least, piece.position), Number.POSITIVE_INFINITY)
    const end = parts.reduce((most, { piece }) => Math.max(most, piece.position + piece.size), 0)
    const bytes = await store.get(packKey(pack), start, end - start).catch(asLoss)
    for (const { tail, piece } of parts) {
      read.set(piece, bytes instanceof StoreError ? bytes : open(tail, piece, bytes.subarray(piece.position - start)))
    }
  }
  await mapInWindows([...Map.groupBy(wanted, ({ piece }) => piece.pack)], readPack, PARALLEL_PACKS)
  return read
}

function open(tail: Tail, piece: Piece, bytes: Uint8Array): Uint8Array | StoreError {
  // A view would keep the other partitions' bytes in memory.
  const own = Buffer.from(bytes.subarray(0, piece.size))
  if (crc32c(own) !== piece.crc) return new StoreError('damaged', `${packKey(piece.pack)} is damaged`)
  try {
    return openSegment(tail, piece, own)
  } catch (error) {
    return asLoss(error)
  }
}

/** For `catch`: returns the error of an object that is missing or damaged, and throws any other. */
export function asLoss(error: unknown): StoreError {
  if (error instanceof StoreError && error.reason !== 'failed') return error
  throw error
}
