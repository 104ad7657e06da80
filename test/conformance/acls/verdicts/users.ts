// The users whose verdicts are recorded. A right is written `topic:read`, and a user as its rights, joined by `+`.

import { CLUSTER_NAME, OPERATION, RESOURCE_TYPE, type ResourceType } from '../../../../protocol/acl.ts'
import type { ApiName } from '../../../../protocol/apis.ts'
import { OPEN } from '../case.ts'
import { accountSettings, acl, authorizerSettings, type Creation, PREFIXED } from '../principals.ts'

type Right = `${ResourceType}:${keyof typeof OPERATION}`

/** The prefix of the resources that a right applies to. */
const PREFIXES = { topic: OPEN, group: OPEN, transactionalId: OPEN, user: 'User:partial' }

const READER = ['group:read', 'topic:read'] as const
const MEMBER = ['group:read', 'topic:describe'] as const
const OBSERVER = ['group:describe', 'topic:describe'] as const
const WRITER = ['transactionalId:write', 'topic:write'] as const

/** The APIs with a check that no single right reaches, and the rights that pass all their checks. */
const NEEDED: { readonly [Name in ApiName]?: readonly Right[] } = {
  Produce: WRITER,
  AddPartitionsToTxn: WRITER,
  AddOffsetsToTxn: ['transactionalId:write', 'group:read'],
  TxnOffsetCommit: ['transactionalId:write', ...READER],
  DescribeTransactions: ['transactionalId:describe', 'topic:describe'],
  OffsetCommit: READER,
  OffsetFetch: OBSERVER,
  OffsetDelete: ['group:delete', 'topic:read'],
  ConsumerGroupHeartbeat: MEMBER,
  ShareGroupHeartbeat: MEMBER,
  StreamsGroupHeartbeat: MEMBER,
  ConsumerGroupDescribe: OBSERVER,
  ShareGroupDescribe: OBSERVER,
  StreamsGroupDescribe: OBSERVER,
  ShareFetch: READER,
  ShareAcknowledge: READER,
  DescribeShareGroupOffsets: OBSERVER,
  AlterShareGroupOffsets: READER,
  DeleteShareGroupOffsets: ['group:delete', 'topic:read'],
  Metadata: ['cluster:create', 'topic:describe'],
  CreateTopics: ['cluster:create', 'topic:describeConfigs'],
}

export const NO_RIGHT = 'none'
const rightsOn = (type: string) => Object.keys(OPERATION).map((operation) => `${type}:${operation}`)
const SINGLE_RIGHTS = Object.keys(RESOURCE_TYPE).flatMap(rightsOn)

/** No right, each single one, and the needed ones with each in turn left out or replaced by another operation. */
export function usersOf(api: ApiName): string[] {
  const needed: readonly string[] = NEEDED[api] ?? []
  const variants = needed.flatMap((right, index) => [
    needed.toSpliced(index, 1),
    ...rightsOn(right.split(':')[0]!).map((other) => needed.with(index, other)),
  ])
  return [...new Set([NO_RIGHT, ...SINGLE_RIGHTS, ...variants.map((rights) => rights.join('+'))])]
}

const USERS = [...new Set((Object.keys(NEEDED) as ApiName[]).flatMap(usersOf))]

/** The name is also valid within the name of a topic. */
export const loginOf = (user: string): string => user.replaceAll(':', '-').replaceAll('+', '_')

function aclOf(user: string, right: string): Creation {
  const [type, operation] = right.split(':') as [ResourceType, keyof typeof OPERATION]
  const on = (name: string, more = {}) => acl(loginOf(user), OPERATION[operation], RESOURCE_TYPE[type], name, more)
  if (type === 'cluster') return on(CLUSTER_NAME)
  // A token's id is random.
  if (type === 'delegationToken') return on('*')
  return on(PREFIXES[type], { resourcePatternType: PREFIXED })
}

export const ACLS: readonly Creation[] = USERS.filter((user) => user !== NO_RIGHT).flatMap((user) =>
  user.split('+').map((right) => aclOf(user, right)),
)

/** The settings of a broker that these users can log in to. */
export const SETTINGS: readonly string[] = [
  ...authorizerSettings,
  ...accountSettings(USERS.map(loginOf)),
  'node.id=1',
  'offsets.topic.num.partitions=2',
  'share.coordinator.state.topic.num.partitions=2',
  'transaction.state.log.num.partitions=2',
  // The records have old timestamps.
  'log.retention.ms=-1',
]
