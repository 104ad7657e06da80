// Wires share group delivery to the other parts of the broker.

import type { Timer } from '../../../host/host.ts'
import { textSize } from '../../../host/memory/heap-size.ts'
import { owningGroup } from '../../../protocol/subscribers.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { CreateTopics } from '../../coordinator/runtime/internal-topic.ts'
import type { ShareStateClient } from '../../coordinator/share/share-state-client.ts'
import { type NeededSizes, raiseSizeLimits } from '../../data/produce/size-limits.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { Authorizer } from '../../security/acl/authorizer.ts'
import { deadLetterDenial } from '../../security/acl/dead-letter-access.ts'
import type { Encryption } from '../../security/encryption/encryption.ts'
import { allowsCancelling, allowsPages } from '../cancel/configs.ts'
import { CopyMemory } from '../copy/copy-memory.ts'
import { CopySender } from '../copy/copy-sender.ts'
import type { CopyParts } from '../copy/target.ts'
import { ReportPermits } from '../limits/calls.ts'
import { DeadLetters } from './dead-letters/dead-letters.ts'
import { type ShareGroupSettings, shareGroupSettings } from './share-group-settings.ts'
import { SharePartitions } from './share-partitions.ts'
import { SnapshotRoom } from './snapshot-room.ts'

export interface ShareDependencies extends CopyParts {
  readonly config: BrokerConfig
  readonly metadata: MetadataLoader
  readonly controller: ControllerChannel
  readonly shareState: ShareStateClient
  readonly authorizer: Authorizer
  readonly encryption: Pick<Encryption, 'inherit'>
  readonly createTopics: CreateTopics
}

/** Since this level of share.version there are dead letter queues. */
const DEAD_LETTERS_LEVEL = 2
/** For the cache of settings, in bytes. An entry has the group's id as a key, and again in its filter. */
const MAX_KNOWN_SIZE = 2 * 1024 * 1024
/** A pause for a time is judged anew this often, because the wall clock can be corrected. */
const PAUSE_CHECK_MS = 10_000
const knownSize = (groupId: string): number => 1024 + 2 * textSize(groupId)

export function createSharePartitions(dependencies: ShareDependencies): SharePartitions {
  const { host, config, metadata, replicas, shareState, controller, authorizer, createTopics } = dependencies
  const ownValues = (groupId: string) => metadata.image.configs.of(RESOURCE.group, groupId)
  const hasDeadLetters = () => (metadata.image.features.get('share.version') ?? 0) >= DEAD_LETTERS_LEVEL
  /** A cache, valid until any configuration changes. */
  let known = {
    configs: metadata.image.configs,
    features: metadata.image.features,
    byGroup: new Map<string, ShareGroupSettings>(),
    size: 0,
  }
  const queueLocks = new Map<string, number>()
  const settingsOf = (groupOrSubscriber: string): ShareGroupSettings => {
    const groupId = owningGroup(groupOrSubscriber)
    const { configs, features } = metadata.image
    if (known.configs !== configs || known.features !== features)
      known = { configs, features, byGroup: new Map(), size: 0 }
    let settings = known.byGroup.get(groupId)
    if (settings === undefined) {
      // The cache is bounded, because a client can name any group.
      if (known.size >= MAX_KNOWN_SIZE) known = { configs, features, byGroup: new Map(), size: 0 }
      known.size += knownSize(groupId)
      const nowMs = host.clock.now()
      settings = shareGroupSettings(
        config,
        ownValues(groupId),
        hasDeadLetters(),
        groupId,
        nowMs,
        queueLocks.get(groupId),
      )
      known.byGroup.set(groupId, settings)
      if (settings.pausedUntilMs > 0) watchPause(groupId, settings.pausedUntilMs - nowMs)
    }
    return settings
  }
  const pauseTimers = new Map<string, Timer>()
  const watchPause = (groupId: string, leftMs: number): void => {
    const onEnd = () => {
      pauseTimers.delete(groupId)
      known.byGroup.delete(groupId)
      shares.onSettingsChanged(groupId)
    }
    pauseTimers.get(groupId)?.cancel()
    pauseTimers.set(groupId, host.timers.after(Math.min(Math.ceil(leftMs), PAUSE_CHECK_MS), onEnd))
  }
  let lastId = 0
  const isAllowedByTopic = (topic: string): boolean | undefined => {
    const { topics, configs } = metadata.image
    if (topics.byName(topic) === undefined) return undefined
    return config.topicValues(configs.of(RESOURCE.topic, topic))['errors.deadletterqueue.group.enable']
  }
  const raiseLimits = (topic: string, sizes: NeededSizes) =>
    raiseSizeLimits({ logger: host.logger, config, metadata, controller }, topic, sizes)
  const copyMemory = new CopyMemory()
  const deadLetters = new DeadLetters({
    host,
    memory: copyMemory,
    settings: (groupId) => {
      const { deadLetterTopic, copiesDeadLetters, isQueue } = settingsOf(groupId)
      return {
        topic: deadLetterTopic,
        copiesRecords: copiesDeadLetters,
        isQueue,
        prefix: config.get('errors.deadletterqueue.topic.name.prefix') ?? '',
        createsTopics: config.get('errors.deadletterqueue.auto.create.topics.enable'),
        isAllowedByTopic: isAllowedByTopic(deadLetterTopic),
      }
    },
    denial: (route) => deadLetterDenial({ authorizer, metadata }, { ...route, groupId: owningGroup(route.groupId) }),
    partitionCount: (topic) => metadata.image.topics.byName(topic)?.partitions.length ?? 0,
    logConfig: (topic) => config.logConfigFor(topic),
    raiseLimits,
    inheritEncryption: (source, topic, index) => dependencies.encryption.inherit(source, topic, index),
    createTopics,
  })
  const shares = new SharePartitions({
    host,
    persister: shareState,
    deadLetters,
    copyMemory,
    copySender: new CopySender(dependencies),
    snapshotRoom: new SnapshotRoom(host, raiseLimits),
    authorityLink: {
      nextId: () => ++lastId,
      send: (topic, report, timeoutMs) => dependencies.calls.toLeader(topic, 0, ReportPermits, report, timeoutMs),
    },
    settingsOf,
    setQueueLock: (groupId, durationMs) => {
      if (durationMs === null) queueLocks.delete(groupId)
      else queueLocks.set(groupId, durationMs)
      known.byGroup.delete(groupId)
    },
    allowsCancelling: (topic) => allowsCancelling(metadata.image, topic),
    allowsPages: (topic) => allowsPages(metadata.image, topic),
    maxSessions: () => config.get('group.share.max.share.sessions'),
    onLeaderChange: (listener) => replicas.onLeaderChange(listener),
  })
  metadata.subscribe((_image, { changedConfigs }) => {
    for (const { type, name } of changedConfigs) if (type === RESOURCE.group) shares.onSettingsChanged(name)
  })
  return shares
}
