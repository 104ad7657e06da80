// What counts for one streams group: what was set for it while running, else what the server says.

import type { GroupConfig } from '../model/group-config.ts'
import { type MembershipConfig, membershipConfig } from '../modern/membership-config.ts'

export interface StreamsConfig extends MembershipConfig {
  /** How long a group without members waits for more of them than the first. */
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

/** What a target depends on besides members and topics: it stands in the group's record, a change makes a new epoch. */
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

/** Keys of client tags. */
export function rackAwareTags(configs: AssignmentConfigs): string[] {
  const tags = configs.get(RACK_AWARE_TAGS)?.trim() ?? ''
  return tags === '' ? [] : tags.split(/\s*,\s*/)
}

/** The only one there is; `streams.assignor.name` may name another one, which then counts as this. */
export const DEFAULT_ASSIGNOR = 'sticky'
