// Authorization. `authorizer: matrix` sends every API as principals with no, partial and full rights, and as one
// principal for each single operation. `authorizer: rules` covers the ACL APIs and how ACLs combine.

import { type ApiName, apiByKey, type ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import type { Peer } from '../peer.ts'
import { batch } from '../scenarios/data.ts'
import type { Scenario, Session } from '../session.ts'
import { adminCases, controllerCases, listingCases } from './admin-cases.ts'
import { BOTH, type Case, OPEN, SHARE_KEY, UNKNOWN_ID } from './case.ts'
import { clientCases, topologyOf } from './client-cases.ts'
import { MAIN_USERS, MATRIX_ACLS, MATRIX_USERS } from './principals.ts'
import { grant, rules } from './rules.ts'

export const CASES = [...listingCases, ...adminCases, ...controllerCases, ...clientCases]
/** They need no permission, and come before or with a session of their own. */
const WITHOUT_CASE = ['SaslHandshake', 'SaslAuthenticate', 'PushTelemetry']
const NAMING_FIELDS = ['name', 'topic', 'topicId', 'groupId', 'authorizedOperations']

async function matrix(s: Session): Promise<void> {
  await checkCoverage(s)
  await sendAll(s, CASES, await setUpMatrix(s))
}

/** Creates the topics, groups and transactional ids that the cases name. Returns the ids of the topics. */
export async function setUpMatrix(s: Session): Promise<Map<string, string>> {
  const ids = await setUp(s)
  await awaitCoordinators(s, ids.get(OPEN)!)
  for (const topic of BOTH) await joinGroups(s, topic)
  return ids
}

/** Controllers serve no old versions, and Kafka 3.9 lacks the newer kinds of groups. */
export async function oldMatrix(s: Session, names: readonly ApiName[]): Promise<void> {
  const cases = CASES.filter(({ api, toController }) => names.includes(api) && !toController)
  await sendAll(s, cases, await setUp(s))
}

async function sendAll(s: Session, cases: readonly Case[], ids: ReadonlyMap<string, string>): Promise<void> {
  await grant(s, MATRIX_ACLS)
  const idOf = (topic: string) => ids.get(topic) ?? UNKNOWN_ID
  const peers = new Map(MATRIX_USERS.map((user) => [user, s.connectionsOf(user)]))
  for (const one of cases) {
    const versions = s.versionsOf(one.api, one.since, one.until)
    for (const [user, { broker, controller }] of peers) {
      for (const version of MAIN_USERS.includes(user) ? versions : versions.slice(-1)) {
        const body = one.body({ idOf, user, version })
        await send(s, one, user, version, body, one.toController ? controller : broker)
      }
    }
  }
}

async function send(s: Session, one: Case, user: string, version: number, body: object, peer: Peer): Promise<void> {
  const label = `${one.label}, as ${user}`
  // A case ties its body to its API, which the list of all cases does not keep.
  if (!one.onlyDenials) await s.ask(label, one.api, version, body as never, peer)
  else
    s.note(label, one.api, version, { denials: denialsIn(await s.get(one.api, version, body as never, peer)) } as never)
}

/** The parts of a response that have an authorization error, with the names that lead to them. */
function denialsIn(struct: object, outer: object = {}): object[] {
  const fields = Object.entries(struct)
  const names = { ...outer, ...Object.fromEntries(fields.filter(([name]) => NAMING_FIELDS.includes(name))) }
  const isDenied = 'errorCode' in struct && errorName(Number(struct.errorCode)).endsWith('AUTHORIZATION_FAILED')
  if (isDenied) return [{ ...names, ...struct }]
  const own = 'authorizedOperations' in struct ? [names] : []
  const inner = fields.flatMap(([, value]) => (Array.isArray(value) ? value : []))
  return [...own, ...inner.flatMap((item) => (typeof item === 'object' ? denialsIn(item, names) : []))]
}

async function checkCoverage(s: Session): Promise<void> {
  const { apiKeys } = await s.get('ApiVersions', 0, {})
  const covered = new Set<string | undefined>([...CASES.map(({ api }) => api), ...WITHOUT_CASE])
  const missing = apiKeys.map(({ apiKey }) => apiByKey(apiKey)?.name).filter((name) => !covered.has(name))
  if (missing.length > 0) throw new Error(`the ACL matrix has no request for ${missing.join(', ')}`)
}

/** Returns the ids of the topics. */
async function setUp(s: Session): Promise<Map<string, string>> {
  const ids = new Map<string, string>()
  for (const name of [...BOTH, ...BOTH.map((one) => `${one}-doomed`)]) ids.set(name, await s.topic(name))
  const topicData = BOTH.map((name) => ({ name, partitionData: [{ index: 0, records: batch(1) }] }))
  await s.get('Produce', 9, { acks: -1, timeoutMs: 120_000, topicData })
  const isFine = ({ errorCode }: { errorCode: number }) => errorCode === ErrorCode.NONE
  const partitions = [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }]
  for (const name of BOTH) {
    await s.coordinator(name)
    const topics = BOTH.map((topic) => ({ name: topic, topicId: ZERO_UUID, partitions }))
    await s.settled(`of ${name}`, 'OffsetCommit', 8, { groupId: name, memberId: '', topics }, (body) =>
      body.topics.every((topic) => topic.partitions.every(isFine)),
    )
    await s.get('FindCoordinator', 4, { keyType: 1, coordinatorKeys: [name] })
    await s.settled(`of ${name}`, 'InitProducerId', 4, { transactionalId: name, transactionTimeoutMs: 10_000 }, isFine)
  }
  return ids
}

/** Until every partition of the coordinators' topics is loaded, and there are producer ids. */
async function awaitCoordinators(s: Session, topicId: string): Promise<void> {
  const isFine = ({ errorCode }: { errorCode: number }) => errorCode === ErrorCode.NONE
  await s.settled('loaded', 'ListGroups', 4, {}, isFine)
  await s.settled('loaded', 'ListTransactions', 0, { stateFilters: [], producerIdFilters: [] }, isFine)
  const key = { keyType: 2, coordinatorKeys: [SHARE_KEY] }
  await s.settled('of shares', 'FindCoordinator', 6, key, ({ coordinators }) => coordinators.every(isFine))
  const isLoaded = ({ results }: ResponseOf<'ReadShareGroupStateSummary'>) => results[0]!.partitions.every(isFine)
  const topics = [{ topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }]
  // Consecutive group ids hash to the two different partitions.
  for (const groupId of ['a', 'b'])
    await s.settled(groupId, 'ReadShareGroupStateSummary', 0, { groupId, topics }, isLoaded)
}

/** A group of each newer kind, with a member that has been assigned the topic. */
async function joinGroups(s: Session, topic: string): Promise<void> {
  const member = (kind: string) => ({ groupId: `${OPEN}-${kind}-of-${topic}`, memberId: 'member', memberEpoch: 0 })
  const subscribedTopicNames = [topic]
  const consumer = { ...member('consumer'), subscribedTopicNames, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  await untilAssigned(s, (memberEpoch) => s.get('ConsumerGroupHeartbeat', 1, { ...consumer, memberEpoch }))
  const share = { ...member('share'), subscribedTopicNames }
  await untilAssigned(s, (memberEpoch) => s.get('ShareGroupHeartbeat', 1, { ...share, memberEpoch }))
  const { errorCode } = await s.get('StreamsGroupHeartbeat', 0, {
    ...{ ...member('streams'), topology: topologyOf(topic), rebalanceTimeoutMs: 60_000, processId: 'process' },
    ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], endpointInformationEpoch: 0, shutdownApplication: false },
  })
  if (errorCode !== ErrorCode.NONE) throw new Error(`a streams member cannot join: ${errorName(errorCode)}`)
}

async function untilAssigned(
  s: Session,
  heartbeat: (epoch: number) => Promise<ResponseOf<'ShareGroupHeartbeat'>>,
): Promise<void> {
  let epoch = 0
  for (const end = performance.now() + 120_000; performance.now() < end;) {
    const { memberEpoch, assignment } = await heartbeat(epoch)
    if (assignment !== null && assignment.topicPartitions.length > 0) return
    epoch = memberEpoch
    await s.sleep(50)
  }
  throw new Error('a member got no assignment')
}

export const aclScenarios: Readonly<Record<string, Scenario>> = {
  'authorizer: matrix': matrix,
  'authorizer: rules': rules,
}
