// What the catalog's leader does to the stored keys, periodically and after a config change: it wraps them under a new
// master key, adds the versions that are due, removes the keys of deleted topics, and restores the config and the
// annotation of topics that have keys. Every step is a conditional write, so a pass can stop anywhere and be repeated.

import type { Host } from '../../../host/host.ts'
import { BROKER_PRINCIPAL, NO_GROUPS } from '../../../protocol/acl.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { CatalogUnavailable, type Entry, remove } from '../../coordinator/catalog/entries.ts'
import { LeaderTask } from '../../coordinator/catalog/leader-task.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import { isListedByAny, MASTER_KEY_FEATURE } from '../../metadata/features.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import type { KeyAnnotations } from './key-annotations.ts'
import { DATA_KEYS, type KeyStore, SECRETS, type StoredKeys } from './key-store.ts'
import { type MasterKey, masterVersionOf } from './master-key.ts'

const FILE_INTERVAL_MS = 5_000
/** Each pass costs the transit service one request. */
const TRANSIT_INTERVAL_MS = 60_000
/** Keeps an entry far below the size limit of a catalog write. Old versions are never dropped. */
const MAX_VERSIONS = 2_000
const SET = 0

export interface KeyMaintenanceOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: { readonly image: MetadataImage }
  readonly controller: Pick<ControllerChannel, 'send'>
  readonly catalog: Catalog
  readonly master: MasterKey
  readonly store: KeyStore
  readonly annotations: KeyAnnotations
}

export class KeyMaintenance {
  readonly #options: KeyMaintenanceOptions
  readonly #task: LeaderTask
  /** Topics whose config the controller would not set. Kafka's controllers know no milena.* configs. */
  readonly #unsettable = new Set<string>()

  constructor(options: KeyMaintenanceOptions) {
    this.#options = options
    const intervalMs = options.master.isRemote ? TRANSIT_INTERVAL_MS : FILE_INTERVAL_MS
    this.#task = new LeaderTask(options, {
      step: async () => {
        if (!this.#isResponsible) return null
        await this.#pass().catch((error) => this.#report(error))
        return intervalMs
      },
      job: 'maintaining the encryption keys',
      retry: { firstMs: intervalMs, maxMs: intervalMs },
      log: (error) => {
        const text = error instanceof Error ? error.message : String(error)
        // An outage of the catalog is no fault of the keys. If it lasts, this job is listed as a problem.
        const level = error instanceof CatalogUnavailable ? 'warn' : 'error'
        options.host.logger[level]('encryption: key maintenance failed; retrying', { error: text })
      },
    })
  }

  /** Starts a pass, after the one that is running. It does nothing unless this node leads the catalog. */
  request(): void {
    this.#task.wake()
  }

  stop(): void {
    this.#task.stop()
  }

  get #isResponsible(): boolean {
    return this.#task.isActive && (this.#hasKeys || this.#lacksAnnotations)
  }

  get #hasKeys(): boolean {
    return this.#options.catalog.get(DATA_KEYS, SECRETS) !== undefined
  }

  get #lacksAnnotations(): boolean {
    const { metadata, annotations } = this.#options
    return (
      isListedByAny(metadata.image.brokers.values(), MASTER_KEY_FEATURE) &&
      annotations.areKept &&
      !annotations.areComplete
    )
  }

  async #pass(): Promise<void> {
    const { catalog, annotations } = this.#options
    const lacksAnnotations = this.#lacksAnnotations
    await catalog.sync()
    if (lacksAnnotations) await annotations.complete(catalog.list(DATA_KEYS).map(({ key }) => key))
    if (!this.#hasKeys) return
    // A part that fails does not hold up the others, and the next pass repeats it.
    await this.#rewrapAll().catch((error) => this.#report(error))
    for (const entry of catalog.list(DATA_KEYS)) {
      if (!this.#isResponsible) return
      this.#task.advance()
      if (entry.key !== SECRETS) await this.#maintainTopic(entry).catch((error) => this.#report(error))
    }
  }

  /** A loss of leadership explains a failure. */
  #report(error: unknown): void {
    if (this.#isResponsible) this.#task.report(error)
  }

  async #rewrapAll(): Promise<void> {
    const { host, catalog, master, store } = this.#options
    const current = await master.currentVersion()
    const outdated = () =>
      catalog
        .list(DATA_KEYS)
        .filter(({ value }) => value.versions.some((key) => masterVersionOf(key.wrapped) !== current))
    const entries = outdated()
    for (const entry of entries) {
      if (this.#isResponsible) await store.rewrap(entry)
      this.#task.advance()
    }
    if (entries.length > 0 && outdated().length === 0) {
      host.logger.info(
        'encryption: all data keys are wrapped by the current master key; older backups need the old one',
        { masterKey: current },
      )
    }
  }

  async #maintainTopic(entry: Entry<StoredKeys>): Promise<void> {
    const { host, config, metadata, catalog, store, annotations } = this.#options
    const { image } = metadata
    const topic = image.topics.byId(entry.key)
    if (topic === undefined) {
      const isDeleted =
        image.offset > entry.value.metadataOffset && config.confirmation.mayDelete('state of unknown topics')
      if (isDeleted) await catalog.write([remove(DATA_KEYS, entry.key, entry.revision)])
      return
    }
    await annotations.add(topic)
    const { isEncrypted, minKeyVersion, keyRotationMs } = config.logConfigFor(topic.name)
    if (!isEncrypted && !this.#unsettable.has(topic.id)) await this.#enable(topic.name, topic.id)
    const { versions } = entry.value
    const latest = versions.at(-1)!
    const isOld = host.clock.now() - latest.createdMs >= keyRotationMs
    if (latest.version >= minKeyVersion && !isOld) return
    if (versions.length >= MAX_VERSIONS) throw new Error(`${topic.name} has the most key versions, ${MAX_VERSIONS}`)
    await store.checkMasterKey()
    const version = Math.max(latest.version + 1, minKeyVersion)
    if (await store.addVersion(entry, version)) {
      host.logger.info('encryption: data key rotated', { topic: topic.name, version })
    }
  }

  async #enable(topic: string, topicId: string): Promise<void> {
    const { host, controller, catalog } = this.#options
    // The request names the topic, and must not encrypt a later one with that name.
    const clientId = catalog.term()?.clientId(topicId)
    if (clientId === undefined) return
    const apiVersion = apis.IncrementalAlterConfigs.maxVersion
    const client = { apiVersion, clientId, clientHost: '127.0.0.1', principal: BROKER_PRINCIPAL, groups: NO_GROUPS }
    const configs = [{ name: 'milena.encryption.enable', configOperation: SET, value: 'true' }]
    const resources = [{ resourceType: RESOURCE.topic, resourceName: topic, configs }]
    const { responses } = await controller.send(
      'IncrementalAlterConfigs',
      { resources, validateOnly: false },
      { client },
    )
    const errorCode = responses[0]?.errorCode
    // The next pass tries again.
    if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.REQUEST_TIMED_OUT) return
    const isSet = errorCode === ErrorCode.NONE
    if (!isSet) this.#unsettable.add(topicId)
    const outcome = isSet ? 'milena.encryption.enable is set to true' : 'its config does not show that'
    host.logger.warn(`encryption: a topic with data keys stays encrypted; ${outcome}`, { topic })
  }
}
