// The requests whose verdicts are recorded: those of the live ACL matrix, and further ones that need more state.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { batch } from '../../scenarios/data.ts'
import type { Session } from '../../session.ts'
import { ask, BOTH, type Case, CLOSED, NAMES, OPEN, type Scene, topicsOf, UNKNOWN_ID } from '../case.ts'
import { CASES } from '../scenarios.ts'

const onlyDenials = true
const ONGOING = `${OPEN}-ongoing`
const SHARE_GROUP = `${OPEN}-offsets`
const PRODUCER = { producerId: 123_456n, producerEpoch: 0, baseSequence: 0 }
const isFine = ({ errorCode }: { errorCode: number }) => errorCode === ErrorCode.NONE

/** Adds to the state of the matrix, and returns all cases in the order in which they must be sent. */
export async function prepareCases(s: Session): Promise<Case[]> {
  await beginTransaction(s)
  const topics = BOTH.map((topicName) => ({ topicName, partitions: [{ partitionIndex: 0, startOffset: 0n }] }))
  await s.settled('of both topics', 'AlterShareGroupOffsets', 0, { groupId: SHARE_GROUP, topics }, isFine)
  await createToken(s, 'partial')
  return [...furtherCases(await createToken(s, 'full')), ...CASES]
}

async function beginTransaction(s: Session): Promise<void> {
  const request = { transactionalId: ONGOING, transactionTimeoutMs: 900_000 }
  const { producerId, producerEpoch } = (await s.settled('ongoing', 'InitProducerId', 4, request, isFine))!
  await s.get('AddPartitionsToTxn', 3, {
    ...{ v3AndBelowTransactionalId: ONGOING, v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch },
    v3AndBelowTopics: BOTH.map((name) => ({ name, partitions: [0] })),
  })
}

/** Returns the token's password. */
async function createToken(s: Session, ownerPrincipalName: string): Promise<Uint8Array> {
  const request = { ownerPrincipalType: 'User', ownerPrincipalName, renewers: [], maxLifetimeMs: -1n }
  const { hmac, tokenId } = await s.get('CreateDelegationToken', 3, request)
  await s.settled(ownerPrincipalName, 'DescribeDelegationToken', 3, { owners: null }, ({ tokens }) =>
    tokens.some((token) => token.tokenId === tokenId),
  )
  return hmac
}

function produce(label: string, transactionalId: string | null, header: Parameters<typeof batch>[1]): Case {
  const partitionData = [{ index: 0, records: batch(1, header) }]
  const topicsFor = (scene: Scene) => topicsOf(scene, 13).map((topic) => ({ ...topic, partitionData }))
  const body = (scene: Scene) => ({ transactionalId, acks: -1, timeoutMs: 120_000, topicData: topicsFor(scene) })
  return ask('Produce', label, body, { onlyDenials })
}

const furtherCases = (hmac: Uint8Array): Case[] => [
  ask('SaslHandshake', 'after the login', () => ({ mechanism: 'PLAIN' }), { onlyDenials, since: 1 }),
  ask('SaslAuthenticate', 'after the login', () => ({ authBytes: new Uint8Array(0) }), { onlyDenials }),
  ask(
    'PushTelemetry',
    'without a subscription',
    () => ({
      ...{ clientInstanceId: UNKNOWN_ID, subscriptionId: 1, terminating: false },
      ...{ compressionType: 0, metrics: new Uint8Array(0) },
    }),
    { onlyDenials },
  ),
  ask('DescribeDelegationToken', 'all', () => ({ owners: null })),
  ask('RenewDelegationToken', 'of another user', () => ({ hmac, renewPeriodMs: 3_600_000n })),
  ask('ExpireDelegationToken', 'of another user', () => ({ hmac, expiryTimePeriodMs: 3_600_000n })),
  ask('DescribeTransactions', 'an ongoing one', () => ({ transactionalIds: [ONGOING] })),
  ask('DescribeShareGroupOffsets', 'all topics', () => ({ groups: [{ groupId: SHARE_GROUP, topics: null }] })),
  ask('DeleteShareGroupOffsets', 'of a group that exists', () => ({
    groupId: SHARE_GROUP,
    topics: NAMES.slice(1).map((topicName) => ({ topicName })),
  })),
  ask('ListGroups', 'of every type', () => ({}), { since: 4 }),
  ask('Metadata', 'without operations', () => ({ topics: BOTH.map((name) => ({ name, topicId: ZERO_UUID })) })),
  ask('Metadata', 'the cluster', () => ({ topics: [], includeClusterAuthorizedOperations: true }), {
    since: 8,
    until: 10,
  }),
  ask('DescribeConfigs', 'a logger', () => ({
    resources: [{ resourceType: 8, resourceName: '1', configurationKeys: ['root'] }],
    includeSynonyms: false,
  })),
  ask(
    'Fetch',
    'a follower, by id',
    (scene) => ({
      ...{ maxWaitMs: 0, minBytes: 0, isolationLevel: 0, replicaState: { replicaId: 99, replicaEpoch: 1n } },
      topics: topicsOf(scene, 0).map(({ topicId }) => ({
        topicId,
        partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 0 }],
      })),
    }),
    { onlyDenials, since: 15 },
  ),
  produce('idempotent', null, PRODUCER),
  produce('a plain batch with a transactional id', CLOSED, {}),
  produce('a transactional batch without a transactional id', null, { ...PRODUCER, transactional: true }),
  ask('CreateDelegationToken', 'for oneself', () => ({ renewers: [], maxLifetimeMs: -1n }), { onlyDenials, until: 1 }),
]
