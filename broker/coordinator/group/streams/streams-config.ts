// The effective configs of a streams group. A dynamic group config overrides the broker's property.

import type { GroupConfig } from '../model/group-config.ts'
import { type MembershipConfig, membershipConfig } from '../modern/membership-config.ts'

export interface StreamsConfig extends MembershipConfig {
  /** How long a group that was empty waits for further members after the first has joined. */
  readonly initialRebalanceDelayMs: number
  readonly taskOffsetIntervalMs: number
  readonly acceptableRecoveryLag: number
}

export function streamsConfig(config: GroupConfig, groupId: string): StreamsConfig {
  const own = config.ownValues(groupId)
  const number = (key: string, server: number, least = 0): number => {
    const text = own.get(`streams.${key}`)
    return text === undefined ? server : Math.max(Number(text), least)
  }
  return {
    ...membershipConfig(config, 'streams', groupId),
    initialRebalanceDelayMs: number(
      'initial.rebalance.delay.ms',
      config.get('group.streams.initial.rebalance.delay.ms'),
    ),
    taskOffsetIntervalMs: number(
      'task.offset.interval.ms',
      config.get('group.streams.task.offset.interval.ms'),
      config.get('group.streams.min.task.offset.interval.ms'),
    ),
    acceptableRecoveryLag: number('acceptable.recovery.lag', config.get('group.streams.acceptable.recovery.lag')),
  }
}

const STANDBY_REPLICAS = 'num.standby.replicas'
const RACK_AWARE_TAGS = 'rack.aware.assignment.tags'

/** The configs that affect the target assignment. They are stored with the group epoch, and a change bumps it. */
export type AssignmentConfigs = ReadonlyMap<string, string>

export function assignmentConfigs(config: GroupConfig, groupId: string): AssignmentConfigs {
  const own = config.ownValues(groupId)
  const wanted = own.get('streams.num.standby.replicas')
  const replicas =
    wanted === undefined
      ? config.get('group.streams.num.standby.replicas')
      : Math.min(Number(wanted), config.get('group.streams.max.standby.replicas'))
  const configs = new Map([[STANDBY_REPLICAS, String(replicas)]])
  const tags =
    own.get('streams.rack.aware.assignment.tags') ??
    (config.get('group.streams.rack.aware.assignment.tags') ?? []).join(',')
  if (tags !== '') configs.set(RACK_AWARE_TAGS, tags)
  return configs
}

export function standbyReplicas(configs: AssignmentConfigs): number {
  return Number(configs.get(STANDBY_REPLICAS) ?? '0')
}

/** Returns the keys of the client tags that each member is expected to have. */
export function rackAwareTags(configs: AssignmentConfigs): string[] {
  const tags = configs.get(RACK_AWARE_TAGS)?.trim() ?? ''
  return tags === '' ? [] : tags.split(/\s*,\s*/)
}

/** This is the only assignor. It is also used if `streams.assignor.name` names another. */
export const DEFAULT_ASSIGNOR = 'sticky'
