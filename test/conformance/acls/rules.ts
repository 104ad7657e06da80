// The ACL APIs, and how ACLs combine: patterns, hosts, denies, implied operations, and a revocation in a fetch session.

import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import type { Session } from '../session.ts'
import { ALL, acl, type Creation, DENY, OPERATIONS, PREFIXED, TYPE } from './principals.ts'

const { read, write, describe, alterConfigs } = OPERATIONS
const [ANY, MATCH] = [1, 2]
const EVERYTHING = {
  ...{ resourceTypeFilter: ANY, resourceNameFilter: null, patternTypeFilter: ANY, principalFilter: null },
  ...{ hostFilter: null, operation: ANY, permissionType: ANY },
}
const ALICE = { ...EVERYTHING, principalFilter: 'User:alice' }
const prefixed = { resourcePatternType: PREFIXED }
const denied = { permissionType: DENY }

const onTopic = (operation: number, name: string, more = {}) => acl('alice', operation, TYPE.topic, name, more)

/** Waits until the broker and the controller both hold, or both lack, ACLs of the principal on the resource. */
async function awaitAcl(s: Session, { principal, resourceName }: Creation, isPresent: boolean): Promise<void> {
  const filter = { ...EVERYTHING, principalFilter: principal, resourceNameFilter: resourceName }
  const end = performance.now() + 120_000
  for (const peer of Object.values(s.connectionsOf('admin'))) {
    while ((await s.get('DescribeAcls', 3, filter, peer)).resources.length > 0 !== isPresent) {
      if (performance.now() > end) throw new Error(`the change of an ACL on ${resourceName} did not arrive`)
      await s.sleep(25)
    }
  }
}

/** Kafka applies the ACLs of a request one by one, so a marker in a later request shows that all are in force. */
async function awaitAll(s: Session): Promise<void> {
  const marker = acl('marker', read, TYPE.group, `marker-${s.transcript.length}`)
  await s.get('CreateAcls', 3, { creations: [marker] })
  await awaitAcl(s, marker, true)
  await s.get('DeleteAcls', 3, { filters: [{ ...EVERYTHING, principalFilter: marker.principal }] })
  await awaitAcl(s, marker, false)
}

export async function grant(s: Session, creations: readonly Creation[]): Promise<void> {
  const { results } = await s.get('CreateAcls', 3, { creations })
  const failed = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  if (failed !== undefined) throw new Error(`an ACL was not created: ${errorName(failed.errorCode)}`)
  await awaitAll(s)
}

async function revoke(s: Session, filter: typeof ALICE): Promise<void> {
  await s.get('DeleteAcls', 3, { filters: [filter] })
  await awaitAll(s)
}

const COMBINATIONS: Readonly<Record<string, readonly Creation[]>> = {
  'a literal': [onTopic(read, 'rule-a')],
  prefixes: [
    onTopic(write, 'rule-a', prefixed),
    onTopic(read, 'rule-ab', prefixed),
    onTopic(ALL, 'rule-abc', prefixed),
  ],
  'a star as a prefix': [onTopic(ALL, '*', prefixed)],
  'the wildcard, and a denied prefix': [onTopic(ALL, '*'), onTopic(write, 'rule-a', { ...prefixed, ...denied })],
  'a denied wildcard': [onTopic(write, 'rule-a'), onTopic(write, '*', denied)],
  'a literal under a denied prefix': [onTopic(write, 'rule-ab'), onTopic(ALL, 'rule-a', { ...prefixed, ...denied })],
  'a deny implies nothing': [
    onTopic(describe, 'rule-a'),
    onTopic(read, 'rule-a', denied),
    onTopic(read, 'rule-b', denied),
  ],
  'a denied describe': [onTopic(read, 'rule-a'), onTopic(describe, 'rule-a', denied)],
  'implied configs': [onTopic(describe, 'rule-', prefixed), onTopic(alterConfigs, 'rule-a')],
  hosts: [
    onTopic(read, 'rule-a', { host: '127.0.0.1' }),
    onTopic(read, 'rule-ab', { host: '192.0.2.1' }),
    onTopic(ALL, 'rule-b'),
    onTopic(read, 'rule-b', { host: '192.0.2.1', ...denied }),
    onTopic(write, 'rule-b', { host: '127.0.0.1', ...denied }),
  ],
  'CIDR blocks': [
    onTopic(read, 'rule-a', { host: '127.0.0.0/9' }),
    onTopic(read, 'rule-ab', { host: '127.128.0.0/9' }),
    onTopic(read, 'rule-b', { host: '2001:db8::/32' }),
  ],
  'every user': [
    onTopic(read, 'rule-a', { principal: 'User:*' }),
    onTopic(read, 'rule-b', { principal: 'Group:alice' }),
  ],
}

/** A Metadata request for the topics that the combinations name. */
export const RULE_TOPICS = {
  topics: ['rule-a', 'rule-ab', 'rule-b'].map((name) => ({ name, topicId: ZERO_UUID })),
  allowAutoTopicCreation: false,
  includeTopicAuthorizedOperations: true,
}

export async function rules(s: Session): Promise<void> {
  await manage(s)
  const alice = s.connectionsOf('alice').broker
  await withEachCombination(s, async (label) => {
    await s.ask(label, 'Metadata', 12, RULE_TOPICS, alice)
    const { errorCode } = await s.get('InitProducerId', 4, { transactionalId: null, transactionTimeoutMs: 1 }, alice)
    s.note(label, 'InitProducerId', 4, { isDenied: errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED } as never)
  })
  await revokeInSession(s)
}

/** Calls `use` while each combination of ACLs is in force for the user `alice`. */
export async function withEachCombination(s: Session, use: (label: string) => Promise<void>): Promise<void> {
  for (const [label, creations] of Object.entries(COMBINATIONS)) {
    await grant(s, creations)
    await use(label)
    await revoke(s, ALICE)
  }
  await revoke(s, { ...ALICE, principalFilter: 'User:*' })
}

export async function manage(s: Session): Promise<void> {
  const valid = [onTopic(read, 'm-a'), onTopic(write, 'm-a', denied), onTopic(read, 'm-', prefixed), onTopic(read, '*')]
  const invalid = [
    onTopic(read, ''),
    onTopic(read, 'm-a', { principal: 'alice' }),
    onTopic(read, 'm-a', { host: '' }),
    onTopic(read, 'm-a', { host: '10.0.0.0/33' }),
    acl('alice', read, TYPE.cluster, 'other'),
  ]
  const filters = {
    'of a principal': ALICE,
    'by name': { ...ALICE, resourceNameFilter: 'm-a' },
    'that apply to a name': {
      ...ALICE,
      resourceTypeFilter: TYPE.topic,
      resourceNameFilter: 'm-a',
      patternTypeFilter: MATCH,
    },
    prefixed: { ...ALICE, patternTypeFilter: PREFIXED },
    denies: { ...ALICE, permissionType: DENY },
    'of an operation and a host': { ...ALICE, operation: read, hostFilter: '*' },
    'of groups': { ...ALICE, resourceTypeFilter: TYPE.group },
  }
  for (const version of s.versionsOf('CreateAcls')) {
    // Version 0 is compared with Kafka 3.9, which does not check hosts.
    const refused = invalid.filter(({ host }) => version > 0 || host === '*')
    await s.ask('valid, twice and invalid', 'CreateAcls', version, { creations: [...valid, valid[0]!, ...refused] })
    await s.ask('again', 'CreateAcls', version, { creations: valid })
    await awaitAll(s)
    for (const [label, filter] of Object.entries(filters)) await s.ask(label, 'DescribeAcls', version, filter)
    await s.ask('overlapping', 'DeleteAcls', version, { filters: [filters['by name'], filters.denies, ALICE] })
    await awaitAll(s)
    await s.ask('deleted', 'DescribeAcls', version, ALICE)
  }
}

async function revokeInSession(s: Session): Promise<void> {
  const topicId = await s.topic('rule-fetched')
  const alice = s.connectionsOf('alice').broker
  const limits = { maxWaitMs: 0, minBytes: 0, isolationLevel: 0 }
  const topics = [{ topicId, partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }] }]
  await grant(s, [onTopic(read, 'rule-fetched')])
  const opened = await s.ask('a new session', 'Fetch', 13, { ...limits, sessionEpoch: 0, topics }, alice)
  const next = (sessionEpoch: number) => ({ ...limits, sessionId: opened?.sessionId ?? 0, sessionEpoch, topics: [] })
  await revoke(s, ALICE)
  await s.ask('after a revocation', 'Fetch', 13, next(1), alice)
  await grant(s, [onTopic(read, 'rule-fetched')])
  await s.ask('after a new grant', 'Fetch', 13, next(2), alice)
}
