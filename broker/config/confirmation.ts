// Decides whether a broker may delete something by itself. The rule is that unconfirmed metadata deletes nothing: it
// may have too short a retention, or lack a topic that exists. The metadata is unconfirmed for one of two reasons:
//
//   restore   it was restored or rolled back, or a bucket is being adopted, and the operator has not confirmed that
//   alone     too few nodes have accepted it since this broker's start (assembly/lone-start.ts)
//
// Every automatic deletion asks `mayDelete`. Retention and compaction ask through the holds in a log's config.

import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { type LogConfig, withHold } from '../../storage/log/log-config.ts'
import { topicAnnotations } from '../metadata/controller-annotations.ts'
import { type ConfigsImage, RESOURCE } from '../metadata/image.ts'
import { isAfterRollback, unconfirmedRestore } from '../metadata/restore-progress.ts'

export type Subject =
  /** A topic's oldest records, for its retention or the storage limit. */
  | 'records'
  /** The records of a topic that a later one with the same key has replaced. */
  | 'compacted records'
  /** The records of a topic that its mirror's source lacks, or that are in a tier that is turned off. */
  | 'disowned records'
  /** The group offsets, share state and data keys of topics that the metadata lacks. */
  | 'state of unknown topics'
  /** What the disks have of replicas that the metadata lacks or places elsewhere. */
  | 'stray logs'
  | 'set-aside records'
  | 'bucket objects'
  /** Even those that this cluster has written after a restore. */
  | 'new restore points'
  /** An instance's broker on a node that is down, or its own hold. Either may protect newer metadata. */
  | 'safeguards of instances'

export type HoldReason = 'restore' | 'alone'

/** assembly/lone-start.ts explains the states. */
export type StartState = 'alone' | 'incomplete' | 'confirmed'

/** Why a node admits no clients. */
export const LONE_START = 'this node has started alone: start the others, or run milena metadata confirm'

export class Confirmation {
  readonly #configs: () => ConfigsImage
  readonly #onChange: () => void
  #isAdopting = false
  #startState: StartState = 'confirmed'
  /** While the broker awaits other nodes: what the metadata had at its start. Nothing later can be outdated. */
  #inherited: { readonly configs: ConfigsImage; readonly hasTopic: (name: string) => boolean } | null = null

  constructor(configs: () => ConfigsImage, onChange: () => void) {
    this.#configs = configs
    this.#onChange = onChange
  }

  /** `topic` is needed for the subjects that are records of a topic. */
  mayDelete(subject: Subject, topic = ''): boolean {
    return this.holdReason(subject, topic) === null
  }

  /** Why `mayDelete` is false, or null. */
  holdReason(subject: Subject, topic = ''): HoldReason | null {
    if (this.#isHeldByRestore(subject, topic)) return 'restore'
    return this.#isHeldAlone(subject, topic) ? 'alone' : null
  }

  #isHeldByRestore(subject: Subject, topic: string): boolean {
    const isRestored = unconfirmedRestore(this.#configs()) !== null
    const { isRestored: isInherited, isUnconfirmed } = topicAnnotations(this.#configs(), topic)
    const isTopicRestored = this.#isAdopting || isUnconfirmed === true || (isRestored && isInherited === true)
    switch (subject) {
      case 'records':
        return isTopicRestored
      // A restore point has the settings that its records were written under. The internal topics never change theirs.
      case 'compacted records':
        return this.isAfterRollback && isTopicRestored && !isInternalTopic(topic)
      case 'disowned records':
        return this.isAfterRollback && isTopicRestored
      case 'state of unknown topics':
        return this.isAfterRollback
      case 'stray logs':
        return isRestored
      case 'set-aside records':
      case 'bucket objects':
        return isRestored || this.#isAdopting
      case 'new restore points':
      case 'safeguards of instances':
        return false
    }
  }

  #isHeldAlone(subject: Subject, topic: string): boolean {
    // A broker refuses metadata that is older than its own disks, so no other node can know more about their logs.
    if (this.#inherited === null || subject === 'stray logs') return false
    return topic === '' || this.#inherited.hasTopic(topic)
  }

  /** A topic's settings, with all that has to wait turned off. */
  restrict(config: LogConfig, topic: string): LogConfig {
    const compaction = this.mayDelete('compacted records', topic) ? undefined : 0
    const reason = this.holdReason('records', topic)
    if (reason === null) return config
    if (reason === 'restore') {
      const held = withHold(config, { reason, compaction })
      // No ISR of metadata that was rolled back can be trusted.
      return this.isAfterRollback ? { ...held, uncleanLeaderElectionEnable: false } : held
    }
    const [isTimeNew, isSizeNew] = ['retention.ms', 'retention.bytes'].map((key) => this.#wasSetSinceStart(topic, key))
    const hold = { reason, compaction, ...(!isTimeNew && !isSizeNew && { retention: 0 }) }
    return {
      ...config,
      holds: [...config.holds, hold],
      ...(isTimeNew && !isSizeNew && { retentionBytes: -1 }),
      ...(isSizeNew && !isTimeNew && { retentionMs: -1 }),
    }
  }

  #wasSetSinceStart(topic: string, key: string): boolean {
    const value = this.#configs().of(RESOURCE.topic, topic).get(key)
    return value !== undefined && value !== this.#inherited?.configs.of(RESOURCE.topic, topic).get(key)
  }

  /** The metadata may be older than the data, so a topic that it lacks need not have been deleted. */
  get isAfterRollback(): boolean {
    return this.#isAdopting || isAfterRollback(this.#configs())
  }

  /** While this is on, the node acts as after a metadata rollback, whatever the metadata says. */
  setAdopting(isAdopting: boolean): void {
    this.#isAdopting = isAdopting
    this.#onChange()
  }

  get startState(): StartState {
    return this.#startState
  }

  /** Neither the other nodes nor the operator have confirmed the metadata since this start. */
  get awaitsNodes(): boolean {
    return this.#startState !== 'confirmed'
  }

  /** `hasTopic` tells the topics that exist when the wait begins. */
  setStartState(state: StartState, hasTopic = (_name: string) => true): void {
    const { awaitsNodes } = this
    this.#startState = state
    if (this.awaitsNodes === awaitsNodes) return
    this.#inherited = awaitsNodes ? null : { configs: this.#configs(), hasTopic }
    this.#onChange()
  }
}
