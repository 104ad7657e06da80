// Finds out whether a topic for which the catalog has no key holds sealed batches, and so has lost its key. A new key
// would take the lost one's version, and no restore of the catalog could then make both old and new records readable.

import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { batchBaseOffset, isControl, viewOf } from '../../../protocol/records/batch.ts'
import { isSealed } from '../../../protocol/records/sealed.ts'
import { bool, uuid, versions } from '../../../protocol/schema.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { ReadDone } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import { ReadLeaderEpoch } from '../../replication/leader/leadership-check.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'

const FindSealed = privateCall('FindSealed', versions(0, 0, { flexible: 0 }), { topicId: uuid() }, { isFound: bool() })

/** Below the time for which the first produce request of a topic waits for its key. */
const TIMEOUT_MS = 3000
/** How many transaction markers at the end of a log are passed over. */
const MAX_READS = 1000

export interface SealedSearchOptions {
  readonly metadata: { readonly image: MetadataImage }
  readonly replicas: Pick<ReplicaManager, 'partitionById'>
  readonly calls: PrivateCalls
}

export class SealedSearch {
  readonly #options: SealedSearchOptions

  constructor(options: SealedSearchOptions) {
    this.#options = options
    options.calls.serve(FindSealed, async ({ topicId }) => ({ isFound: await this.#findsLocally(topicId) }))
  }

  /** Asks the brokers of all replicas. One that does not respond counts as empty, or it would stall every new topic. */
  async finds(topicId: string): Promise<boolean> {
    const { metadata, calls } = this.#options
    const ids = new Set(metadata.image.topics.byId(topicId)?.partitions.flatMap(({ replicas }) => replicas))
    const responses = await Promise.all([...ids].map((id) => calls.toBroker(id, FindSealed, { topicId }, TIMEOUT_MS)))
    return responses.some((response) => response?.isFound)
  }

  /** Whether a broker knows a later leader of the catalog than `image` does. */
  async findsLaterCatalog({ topics, brokers }: MetadataImage): Promise<boolean> {
    const catalog = topics.byName(CATALOG_TOPIC)
    const state = catalog?.partitions[0]
    if (catalog === undefined || state === undefined) return false
    const request = { topicId: catalog.id, index: 0 }
    const responses = await Promise.all(
      Array.from(brokers.values(), ({ id }) => this.#options.calls.toBroker(id, ReadLeaderEpoch, request, TIMEOUT_MS)),
    )
    return responses.some((response) => response !== null && response.leaderEpoch > state.leaderEpoch)
  }

  async #findsLocally(topicId: string): Promise<boolean> {
    const { metadata, replicas } = this.#options
    for (const index of metadata.image.topics.byId(topicId)?.partitions.keys() ?? []) {
      const log = replicas.partitionById(topicId, index)?.log
      if (log !== undefined && (await endsSealed(log))) return true
    }
    return false
  }
}

type StoredLog = Pick<Log, 'logStartOffset' | 'logEndOffset' | 'readStored'>

/** Encryption cannot be turned off, so the last batch that is not a marker decides. */
async function endsSealed(log: StoredLog): Promise<boolean> {
  let offset = log.logEndOffset - 1
  for (let count = 0; count < MAX_READS && offset >= log.logStartOffset; count++) {
    const batch = await batchAt(log, offset)
    if (batch?.isMarker === false) return batch.isSealed
    offset = Math.min(offset, batch?.baseOffset ?? offset) - 1
  }
  return false
}

/** null if the offset cannot be read. */
function batchAt(log: StoredLog, offset: number) {
  const read = (done: ReadDone) => log.readStored(offset, 1, log.logEndOffset, true, done)
  return readOnce(read, (_errorCode, slices, size) => {
    const view = size === 0 ? null : viewOf(slices[0]!)
    return view && { baseOffset: batchBaseOffset(view, 0), isMarker: isControl(view, 0), isSealed: isSealed(view, 0) }
  })
}
