// The objects that the newest restore point needs and the bucket has lost. A loss stays in the catalog until that point
// no longer needs the object, or the object has been read again, so no new backup coordinator calls the backup sound
// before that.
//
//   the state, a pack     the next barrier writes their contents again
//   a copy                it is given up, so the next barrier copies the whole log
//   a tier                the leader uploads the segment again if its disk still has it; nothing else can

import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { copyPrefixOf } from '../../../storage/remote/backup-copy.ts'
import { TOPICS_PREFIX } from '../../../storage/remote/manifest.ts'
import { PACKS_PREFIX } from '../../../storage/remote/packs.ts'
import { ABSENT, CatalogUnavailable, catalogKind, put, remove } from '../../coordinator/catalog/entries.ts'
import { COPIES, type TieringContext } from '../context.ts'
import { type NewestPoint, STATE } from './newest-point.ts'
import { DEPTHS, type Fault, type Place } from './point-parts.ts'
import { requestSegment } from './segment-repair.ts'

/** The losses that the catalog lists. Further ones are repaired too, and the next scan finds those that are left. */
const MAX_LOSSES = 100
const MAX_MESSAGE_LENGTH = 300
const KEY = 'losses'

type Loss = Pick<Fault, 'part' | 'offset' | 'partitionKey' | 'message'>

interface KnownLosses {
  readonly losses: readonly Loss[]
  /** Grows with each loss that is new, which asks for a scan of all objects. */
  readonly foundCount: number
}

export const LOSSES = catalogKind<KnownLosses>('backup-check')

export const knownLosses = ({ catalog }: Pick<TieringContext, 'catalog'>): KnownLosses =>
  catalog.get(LOSSES, KEY)?.value ?? { losses: [], foundCount: 0 }

const isOfTier = ({ part }: Place): boolean => part.startsWith(TOPICS_PREFIX)
/** Only a tier is repaired segment by segment. Any other part is replaced as a whole, and so has one name. */
const nameOf = (place: Place): string => (isOfTier(place) ? `${place.part}${place.offset}` : place.part)
const distinct = <Found extends Place>(places: readonly Found[]): Found[] => [
  ...new Map(places.map((place) => [nameOf(place), place])).values(),
]

/** null without a loss. One that only the operator can end comes first. */
export function describeLosses(context: Pick<TieringContext, 'catalog' | 'metadata'>): string | null {
  const { losses } = knownLosses(context)
  const loss = losses.find(isOfTier) ?? losses[0]
  if (loss === undefined) return null
  const [topicId = '', index] = loss.partitionKey.split('/')
  const partition = `${context.metadata.image.topics.byId(topicId)?.name ?? topicId}-${index}`
  const what = isOfTier(loss)
    ? `tiered records of ${partition} at offset ${loss.offset}, which its leader cannot upload again`
    : `${loss.part === STATE ? 'settings and offsets' : `records of ${partition}`}, which are being uploaded again`
  return `the bucket has lost ${what} (${loss.message})`
}

/** Its methods reject as those of NewestPoint, or with CatalogUnavailable. */
export class Losses {
  readonly #context: TieringContext
  readonly #newest: NewestPoint
  readonly #lock = new Semaphore(1)

  constructor(context: TieringContext, newest: NewestPoint) {
    this.#context = context
    this.#newest = newest
  }

  /** Reads the objects at these places, notes which are lost and which are not, and begins their repair. */
  async examine(places: readonly Place[]): Promise<void> {
    for (const place of distinct(places)) await this.#lock.run(() => this.#examine(place))
  }

  /**
   * Forgets the losses that a new point has ended, and repeats the repairs, of which a new backup coordinator knows
   * nothing.
   */
  async followUp(): Promise<void> {
    for (const loss of knownLosses(this.#context).losses) {
      if (loss.part === STATE || !(await this.#newest.has(loss))) await this.examine([loss])
      else await this.#replace(loss)
    }
  }

  async #examine(place: Place): Promise<void> {
    const read = async () =>
      (await this.#newest.has(place)) ? (await this.#newest.check(place, DEPTHS.suspect)).faults[0] : undefined
    const found = await read()
    // A backup coordinator that has been replaced misses objects that its successor was right to delete.
    if (found !== undefined && !(await this.#context.confirmBackupCoordinator())) {
      throw new CatalogUnavailable('another node may be checking the backup')
    }
    if (found === undefined || !(await this.#newest.has(found))) return await this.#note(place, undefined, undefined)
    const isUploaded = isOfTier(found) && (await requestSegment(this.#context, found))
    await this.#note(place, found, isUploaded ? await read() : found)
    await this.#replace(found)
  }

  /** `left` is what remains of the fault `found`. */
  async #note(place: Place, found: Fault | undefined, left: Fault | undefined): Promise<void> {
    const { catalog, host } = this.#context
    const known = knownLosses(this.#context)
    const others = known.losses.filter((loss) => nameOf(loss) !== nameOf(place))
    const isKnown = others.length < known.losses.length
    if (isKnown ? left !== undefined : found === undefined || others.length >= MAX_LOSSES) return
    if (!isKnown) host.logger.error('the bucket has lost an object of the backup', { error: found!.message })
    const { part, offset } = place
    const added = left && {
      part,
      offset,
      partitionKey: left.partitionKey,
      message: left.message.slice(0, MAX_MESSAGE_LENGTH),
    }
    const next = { losses: added ? [...others, added] : others, foundCount: known.foundCount + Number(!isKnown) }
    const isWritten = await catalog.write([put(LOSSES, KEY, next, catalog.get(LOSSES, KEY)?.revision ?? ABSENT)])
    if (!isWritten) throw new CatalogUnavailable('another node is checking the backup')
  }

  async #replace({ part, offset, partitionKey }: Loss): Promise<void> {
    const { catalog } = this.#context
    const copy = catalog.get(COPIES, partitionKey)
    if (part === STATE) this.#newest.backupCoordinator.writeStateAgain()
    else if (part.startsWith(PACKS_PREFIX)) this.#newest.backupCoordinator.uploadAgain([part])
    else if (
      copy !== undefined &&
      copyPrefixOf(partitionKey, copy.value) === part &&
      offset >= copy.value.startOffset
    ) {
      await catalog.write([remove(COPIES, partitionKey, copy.revision)])
    }
  }
}
