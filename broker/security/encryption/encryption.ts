// Encrypted storage: decides which logs are encrypted, and gives them their ciphers (docs/guides/data-protection.md).
//
//   master key ──wraps──▶ data keys in the catalog ──▶ KeyRing in memory ──derives──▶ BatchSealer of a partition
//
// A topic is encrypted if its config says so, or if it has ever had a key. The config can be lost, as under Apache
// Kafka, which drops configs that it does not know. A key is therefore recorded in the catalog, in the controller's
// annotations (key-annotations.ts), and in each node's list (key-marker.ts).
//
// A node that knows of a master key on any node, or has ever known an encrypted topic, appends to no user topic after
// its start until it has asked the other nodes for their lists, and has one complete record: the catalog, or else the
// annotations, or else the list of a node that has the catalog.
//
// If any registered broker encrypts by default, all do, so that a node which lacks the setting stores nothing in the
// clear.

import type { Host, Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { string, uuid, versions } from '../../../protocol/schema.ts'
import { type CipherOwner, KeyUnavailable, type LogCipher, type LogCiphers } from '../../../storage/log-cipher.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { CatalogUnavailable } from '../../coordinator/catalog/entries.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import { mayBeEncrypted } from '../../metadata/encrypted-topics.ts'
import { ENCRYPTS_FEATURE, isListedByAny, MASTER_KEY_FEATURE } from '../../metadata/features.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import { AwaitedCatalog } from './awaited-catalog.ts'
import { Nonces } from './batch-sealer.ts'
import { KeyAnnotations } from './key-annotations.ts'
import { KeyMaintenance } from './key-maintenance.ts'
import { KeyMarker } from './key-marker.ts'
import { KeyRing, type KeyRingOptions } from './key-ring.ts'
import { DATA_KEYS, KeyStore, SECRETS } from './key-store.ts'
import { KeyWatch } from './key-watch.ts'
import { ListExchange } from './list-exchange.ts'
import type { MasterKey } from './master-key.ts'
import { PartitionCipher, type PartitionCipherOptions } from './partition-cipher.ts'
import { SealedSearch, type SealedSearchOptions } from './sealed-search.ts'
import { Secrets } from './secrets.ts'

/** A slow or absent controller causes this, and it ends by itself. */
const NOT_ANNOTATED = 'the controller has not yet recorded that the topic is encrypted'

/** Makes a topic encrypted, and returns once the called broker seals its batches. */
const EncryptTopic = privateCall(
  'EncryptTopic',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid() },
  { problem: string({ nullable: true }) },
)

const ENABLE = 'milena.encryption.enable'
/** The catalog gets this long to load, because the other records are only derived from it. */
const CATALOG_WAIT_MS = 1000

export interface EncryptionOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly controller: Pick<ControllerChannel, 'send' | 'isKafka'>
  readonly catalog: Catalog
  readonly replicas: SealedSearchOptions['replicas']
  readonly calls: PrivateCalls
  readonly master: MasterKey
  /** The paths of the log directories that are online. */
  readonly directories: readonly string[]
}

interface EncryptedTopic {
  readonly ring: KeyRing
  readonly ciphers: (PartitionCipher | undefined)[]
}

export class Encryption implements LogCiphers {
  readonly secrets: Secrets
  readonly keyWatch: KeyWatch
  readonly #options: EncryptionOptions
  readonly #parts: KeyRingOptions & PartitionCipherOptions
  readonly #maintenance: KeyMaintenance
  readonly #marker: KeyMarker
  readonly #annotations: KeyAnnotations
  readonly #lists: ListExchange
  readonly #errors: LogRateLimiter
  /** By topic id. */
  readonly #topics = new Map<string, EncryptedTopic>()
  /** The cipher of every user topic until this node knows which topics are encrypted; then null. */
  #untilKnown: AwaitedCatalog | null = null
  #catalogWait: Timer | null = null
  #isCatalogLate = false
  #isStopped = false
  /** Whether one of `brokers` was started with encryption as its default. */
  #default: { readonly brokers: object; readonly isOn: boolean } | null = null

  /** Must be created with the metadata loaded, before any log is opened. */
  constructor(options: EncryptionOptions) {
    const { host, metadata, catalog, calls, master } = options
    this.#options = options
    this.#errors = new LogRateLimiter(host.clock)
    this.#annotations = new KeyAnnotations(options)
    const sealed = new SealedSearch(options)
    const store = new KeyStore(host, catalog, master, metadata, sealed, (id) => this.#beforeFirstKey(id))
    const onFailure = (owner: string, problem: string) => this.#report(owner, problem)
    this.keyWatch = new KeyWatch({ host, nodeId: options.config.nodeId, metadata, calls, store })
    this.#parts = { host, metadata, catalog, store, nonces: new Nonces(host.random), onFailure }
    this.#maintenance = new KeyMaintenance({ ...options, store, annotations: this.#annotations })
    const secretKeys = new KeyRing(this.#parts, SECRETS)
    this.secrets = new Secrets(secretKeys, host.random)
    this.#marker = new KeyMarker(host, options.directories, (id) => metadata.image.topics.byId(id) !== undefined)
    for (const id of this.#marker.topicIds) this.#topic(id)
    for (const { name } of metadata.image.topics.values()) this.#listIfAnnotated(name)
    this.#lists = new ListExchange({
      ...options,
      nodeId: options.config.nodeId,
      topicIds: this.#marker.topicIds,
      onListed: (topicId) => this.#list(topicId),
      onAsked: () => this.#endWaitIfKnown(),
    })
    const mayHaveKeys =
      master.isConfigured || this.#marker.wasFound || isListedByAny(metadata.image.brokers.values(), MASTER_KEY_FEATURE)
    if (mayHaveKeys && !this.#knowsTopics) this.#untilKnown = new AwaitedCatalog(host, catalog)
    catalog.subscribe(DATA_KEYS, (owner, entry) => {
      if (entry === undefined) this.#topics.delete(owner)
      else if (owner !== SECRETS) this.#marker.add(owner)
      // A topic whose key the catalog has lost stays encrypted, with an empty ring.
      if (entry !== undefined || metadata.image.topics.byId(owner) !== undefined) {
        const ring = owner === SECRETS ? secretKeys : this.#topic(owner).ring
        ring.onStoredKeysChanged()
      }
      if (owner === SECRETS) this.#maintenance.request()
    })
    catalog.onStatusChange(() => this.#endWaitIfKnown())
    metadata.subscribe((_image, { deletedTopics, changedConfigs, changedBrokers }) => {
      for (const { name } of changedConfigs) this.#listIfAnnotated(name)
      for (const { id } of deletedTopics) {
        this.#topics.delete(id)
        this.#marker.remove(id)
      }
      if (deletedTopics.length + changedConfigs.length + changedBrokers.size === 0) return
      this.#endWaitIfKnown()
      if (deletedTopics.length + changedConfigs.length > 0 || !this.#annotations.areComplete)
        this.#maintenance.request()
    })
    calls.serve(EncryptTopic, async ({ topicId }) => ({ problem: await this.#encryptTopic(topicId) }))
  }

  /** To be called once the logs are open and recovered. */
  onLogsOpened(): void {
    if (this.#untilKnown === null) return
    this.#catalogWait = this.#options.host.timers.after(CATALOG_WAIT_MS, () => {
      this.#isCatalogLate = true
      this.#endWaitIfKnown()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#catalogWait?.cancel()
    this.#maintenance.stop()
    this.keyWatch.stop()
    this.#lists.stop()
    this.#marker.stop()
  }

  of({ topic, topicId, partition, config }: CipherOwner): LogCipher | null {
    const isConfigured = config.isEncrypted || this.#isEncryptedByOthers(topic)
    if (topicId === null || (!isConfigured && this.#topics.size === 0 && this.#untilKnown === null)) return null
    let known = this.#topics.get(topicId)
    if (known === undefined) {
      const isEncrypted = isConfigured || this.#topics.has(config.encryptedWithTopicId ?? '')
      if ((!isEncrypted && this.#untilKnown === null) || !mayBeEncrypted(topic)) return null
      if (!isEncrypted) return this.#untilKnown
      known = this.#topic(topicId)
    }
    known.ciphers[partition] ??= new PartitionCipher(this.#parts, known.ring, topicId, partition)
    return known.ciphers[partition]
  }

  /** For reading what is left of a topic that the metadata lacks. null if the catalog has no key for it. */
  async ofUnknownTopic(topicId: string, partition: number): Promise<LogCipher | null> {
    const { catalog } = this.#options
    try {
      if (catalog.exists && !catalog.isLoaded) await catalog.sync()
    } catch (error) {
      throw error instanceof CatalogUnavailable ? new KeyUnavailable(error.message) : error
    }
    // Loading the ring of a topic without a key would create one.
    if (catalog.get(DATA_KEYS, topicId) === undefined) return null
    const { ring } = this.#topic(topicId)
    if (!ring.hasKey) await ring.load()
    return new PartitionCipher(this.#parts, ring, topicId, partition)
  }

  /** Whether every broker has a master key, so that any of them can lead an encrypted topic. */
  get isAvailable(): boolean {
    const { master, metadata } = this.#options
    const brokers = [...metadata.image.brokers.values()]
    return master.isConfigured && brokers.every((broker) => isListedByAny([broker], MASTER_KEY_FEATURE))
  }

  /** Whether this node knows that new records of the user topic are encrypted. */
  isEncrypted(topic: string): boolean {
    const id = this.#options.metadata.image.topics.byName(topic)?.id
    return id !== undefined && (this.#topics.has(id) || this.#isConfigured(topic))
  }

  onSealedCopied({ topicId }: CipherOwner): void {
    if (topicId !== null) this.#list(topicId)
  }

  /**
   * To be awaited before records of `source` are written to a partition of a derived topic, such as one for dead
   * letters. If the source is encrypted, the whole derived topic is from then on. Rejects with KeyUnavailable.
   */
  async inherit(source: string, derived: string, index: number): Promise<void> {
    const { metadata, calls } = this.#options
    const idOf = (name: string) => metadata.image.topics.byName(name)?.id
    await this.#untilKnown?.loadKeys()
    if (this.#untilKnown !== null) throw new KeyUnavailable(this.#untilKnown.appendProblem)
    const sourceId = idOf(source)
    // The caller may still hold records of a source that was deleted, and nothing says whether it was encrypted.
    if (sourceId === undefined) throw new KeyUnavailable(`the topic ${source} does not exist`)
    if (!this.isEncrypted(source)) return
    const topicId = idOf(derived)
    const response = topicId === undefined ? null : await calls.toLeader(derived, index, EncryptTopic, { topicId })
    const problem = response === null ? 'it has no leader that responds' : response.problem
    if (problem !== null) throw new KeyUnavailable(`${derived} cannot be encrypted: ${problem}`)
  }

  get #knowsTopics(): boolean {
    const { catalog } = this.#options
    const hasOtherRecord = this.#isCatalogLate && (this.#annotations.areComplete || this.#lists.isComplete)
    return (catalog.isLoaded || !catalog.exists || hasOtherRecord) && this.#lists.hasAsked
  }

  #endWaitIfKnown(): void {
    if (!this.#knowsTopics) return
    this.#untilKnown?.end()
    this.#untilKnown = null
  }

  async #beforeFirstKey(topicId: string): Promise<void> {
    const topic = this.#options.metadata.image.topics.byId(topicId)
    if (topic === undefined) return
    const outcome = await this.#annotations.add(topic)
    if (outcome === 'annotated' || (outcome === 'unsupported' && !this.#annotations.areComplete)) return
    throw new KeyUnavailable(NOT_ANNOTATED)
  }

  #isConfigured(topic: string): boolean {
    return this.#options.config.logConfigFor(topic).isEncrypted || this.#isEncryptedByOthers(topic)
  }

  #listIfAnnotated(name: string): void {
    const topic = this.#options.metadata.image.topics.byName(name)
    if (topic !== undefined && mayBeEncrypted(name) && this.#annotations.has(name)) this.#list(topic.id)
  }

  #list(topicId: string): void {
    this.#marker.add(topicId)
    this.#topic(topicId)
  }

  /** The topic's own config and a value that was set for the whole cluster come before any node's default. */
  #isEncryptedByOthers(topic: string): boolean {
    const { config, metadata } = this.#options
    const { brokers } = metadata.image
    if (this.#default?.brokers !== brokers)
      this.#default = { brokers, isOn: isListedByAny(brokers.values(), ENCRYPTS_FEATURE) }
    return this.#default.isOn && !config.topicConfigs(topic).has(ENABLE) && config.dynamicValue(ENABLE) === undefined
  }

  async #encryptTopic(topicId: string): Promise<string | null> {
    const topic = this.#options.metadata.image.topics.byId(topicId)
    if (topic === undefined || !mayBeEncrypted(topic.name)) return 'its leader knows no such user topic'
    const { ring } = this.#topic(topicId)
    if (!ring.hasKey) await ring.load()
    return ring.hasKey ? null : ring.problem
  }

  #topic(topicId: string): EncryptedTopic {
    const known = this.#topics.get(topicId) ?? { ring: this.#newRing(topicId), ciphers: [] }
    this.#topics.set(topicId, known)
    this.#marker.write()
    return known
  }

  #newRing(topicId: string): KeyRing {
    const onFailure = (_owner: string, problem: string): void => {
      this.#report(topicId, problem)
      if (!ring.hasKey) this.keyWatch.onLoadFailed(topicId)
    }
    const ring = new KeyRing({ ...this.#parts, onFailure }, topicId)
    return ring
  }

  #report(owner: string, problem: string): void {
    // A shutdown closes the catalog, which fails every load in flight.
    if (this.#isStopped) return
    const name = this.#options.metadata.image.topics.byId(owner)?.name
    const { logger, failures } = this.#options.host
    failures?.repeated('loading encryption keys', problem, 0, name)
    if (!this.#errors.take()) return
    const topic = name ?? owner
    if (problem === NOT_ANNOTATED) logger.warn('encryption: the first write to a topic waits', { topic, problem })
    else logger.error('encryption: a topic cannot be served; its data is left as it is', { topic, problem })
  }
}
