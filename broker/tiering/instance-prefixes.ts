// Each dedicated instance keeps a bucket of its own below `v1/instances/ID/`, where the cluster's collector never
// looks. The cluster only removes the prefix of an instance that is gone, once its own points with that instance have
// expired.

import { earliestTime } from '../../host/earliest-time.ts'
import { INSTANCE_ID } from '../config/instance-dirs.ts'
import { ABSENT, type Entry, put, remove } from '../coordinator/catalog/entries.ts'
import {
  INSTANCE_BACKUPS,
  isEnding,
  SAVED_INSTANCES,
  type SavedInstance,
} from '../coordinator/catalog/instance-backups.ts'
import type { TieringContext } from './context.ts'
import type { Deletions } from './deletions.ts'
import { INSTANCES_PREFIX } from './open-store.ts'

/** In units of remote.log.manager.task.interval.ms; an hour by default. */
const SEARCH_INTERVALS = 120

/** The instances that a restore would lack, and whether the backup of one of them fails. */
export function unsavedInstances({ catalog }: Pick<TieringContext, 'catalog'>) {
  const unsaved = catalog
    .list(SAVED_INSTANCES)
    .flatMap(({ key, value }) => (isEnding(value) ? [] : { ...catalog.get(INSTANCE_BACKUPS, key)?.value }))
    .filter(({ isSaved }) => !isSaved)
  const isFailing = unsaved.some(({ problem }) => problem)
  return { count: unsaved.length, problem: isFailing ? 'the backup of an instance fails' : null }
}

/** As the count of `unsavedInstances`, without those that are being restored from a point of theirs. */
export function instancesWithoutPoint({ catalog }: Pick<TieringContext, 'catalog'>): number {
  const isDue = ({ key, value }: Entry<SavedInstance>) =>
    !isEnding(value) && value.state !== 'restoring' && !catalog.get(INSTANCE_BACKUPS, key)?.value.isSaved
  return catalog.list(SAVED_INSTANCES).filter(isDue).length
}

export class EndedInstances {
  readonly #context: TieringContext
  readonly #deletions: Deletions
  /** The key after which the search goes on. */
  #after = ''
  /** The instances of which this search has found objects. */
  readonly #seen = new Set<string>()
  /** On the monotonic clock. */
  #dueAtMs = Number.NEGATIVE_INFINITY

  constructor(context: TieringContext, deletions: Deletions) {
    this.#context = context
    this.#deletions = deletions
  }

  /**
   * Looks at one page of one prefix. Only for the owner of the bucket. Rejects with StoreError or CatalogUnavailable.
   */
  async collect(): Promise<void> {
    const { host, config, store } = this.#context
    if (host.clock.monotonic() < this.#dueAtMs) return
    const keys = (await store.list(INSTANCES_PREFIX, this.#after)).objects.map(({ key }) => key)
    const id = keys[0]?.slice(INSTANCES_PREFIX.length).split('/')[0]
    if (id === undefined) {
      this.#after = ''
      this.#dueAtMs = host.clock.monotonic() + SEARCH_INTERVALS * config.get('remote.log.manager.task.interval.ms')
      return await this.#forgetEmpty()
    }
    this.#seen.add(id)
    const own = keys.filter((key) => key.startsWith(`${INSTANCES_PREFIX}${id}/v1/`))
    const isExpired = own.length > 0 && INSTANCE_ID.test(id) && (await this.#hasExpired(id))
    // A zero sorts right after the slash.
    this.#after = isExpired && (await this.#deletions.delete(own)) ? own.at(-1)! : `${INSTANCES_PREFIX}${id}0`
  }

  async #hasExpired(id: string): Promise<boolean> {
    const { host, config, catalog } = this.#context
    await catalog.sync()
    if (this.#exists(id)) return false
    const entry = catalog.get(INSTANCE_BACKUPS, id)
    const endedAtMs = entry?.value.endedAtMs
    if (endedAtMs !== undefined) return earliestTime(host.clock) - endedAtMs >= config.get('milena.backup.retention.ms')
    const ended = { isSaved: false, problem: null, endedAtMs: host.clock.now() }
    await catalog.write([put(INSTANCE_BACKUPS, id, ended, entry?.revision ?? ABSENT)])
    return false
  }

  #exists(id: string): boolean {
    const instance = this.#context.catalog.get(SAVED_INSTANCES, id)?.value
    return instance !== undefined && !isEnding(instance)
  }

  async #forgetEmpty(): Promise<void> {
    const { catalog } = this.#context
    const gone = catalog.list(INSTANCE_BACKUPS).filter(({ key }) => !this.#exists(key) && !this.#seen.has(key))
    this.#seen.clear()
    if (gone.length > 0) await catalog.write(gone.map(({ key, revision }) => remove(INSTANCE_BACKUPS, key, revision)))
  }
}
