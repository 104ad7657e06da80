// An object of the newest restore point that the check cannot read, although it is not lost: the store denies it, its
// key is disabled, or every request for it fails. Another upload may not help, so the check only notes the place in the
// catalog, and the backup is not sound until that place has been read.

import { StoreError, StoreUnavailable } from '../../../host/object-store.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import { ABSENT, catalogKind, put, remove } from '../../coordinator/catalog/entries.ts'
import type { TieringContext } from '../context.ts'
import type { Depth, Place } from './point-parts.ts'

const KEY = 'unreadable'
const MAX_MESSAGE_LENGTH = 300
/** An error that a repeated request may not meet counts once it has lasted this long. */
const PATIENCE_MS = 30_000

/** One step of a check. */
export interface Step {
  readonly place: Place
  readonly depth: Depth
}

const UNREADABLE = catalogKind<Step & { readonly message: string }>('backup-check')

export const knownUnreadable = ({ catalog }: Pick<TieringContext, 'catalog'>) => catalog.get(UNREADABLE, KEY)?.value

const nameOf = ({ place, depth }: Step): string => `${place.part} ${place.offset} ${depth.segmentCount}`

/** Its methods reject with CatalogUnavailable. */
export class Unreadable {
  readonly #context: TieringContext
  /** By the number of segments in a step, which tells the scans apart: where each fails, on the monotonic clock. */
  readonly #failing = new Map<number, { readonly name: string; readonly sinceMs: number }>()

  constructor(context: TieringContext) {
    this.#context = context
  }

  async onRead(step: Step): Promise<void> {
    const { catalog } = this.#context
    if (this.#failing.get(step.depth.segmentCount)?.name === nameOf(step)) this.#failing.delete(step.depth.segmentCount)
    const known = catalog.get(UNREADABLE, KEY)
    if (known && nameOf(known.value) === nameOf(step)) await catalog.write([remove(UNREADABLE, KEY, known.revision)])
  }

  /** `isOutage`: the backup coordinator's other requests fail too, which says nothing about an object. */
  async onFailed(step: Step, error: unknown, isOutage: boolean): Promise<void> {
    const { host, catalog } = this.#context
    if (!(error instanceof StoreError || error instanceof KeyUnavailable) || knownUnreadable(this.#context)) return
    if (error instanceof StoreUnavailable || error instanceof KeyUnavailable) {
      const [name, nowMs] = [nameOf(step), host.clock.monotonic()]
      const earlier = this.#failing.get(step.depth.segmentCount)
      const sinceMs = earlier?.name === name && !isOutage ? earlier.sinceMs : nowMs
      this.#failing.set(step.depth.segmentCount, { name, sinceMs })
      if (nowMs - sinceMs < PATIENCE_MS) return
    }
    const { part, offset } = step.place
    const message = error.message.slice(0, MAX_MESSAGE_LENGTH)
    await catalog.write([put(UNREADABLE, KEY, { place: { part, offset }, depth: step.depth, message }, ABSENT)])
  }
}
