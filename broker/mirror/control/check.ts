// Says what a mirror would copy and what it would not. It changes nothing on either side.

import { batchesOf } from '../../../client/admin/batches.ts'
import { clusterOperations, fromBrokers } from '../../../client/admin/cluster.ts'
import { asClientError, nullIfUnsupported } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { OPERATION } from '../../../protocol/acl.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { MirrorError, type MirrorFinding, type MirrorSettings } from '../../../protocol/mirrors.ts'
import { NO_AUTHORIZER, planAcls, readAcls } from '../acls/plan.ts'
import type { MirrorContext } from '../context.ts'
import { LAST_VERSION_BY_NAME, MIN_VERSION } from '../copy/fetcher.ts'
import { unreadGroups } from '../groups/follower.ts'
import { namedGroups, readGroups } from '../groups/reader.ts'
import { findingAbout } from '../problems.ts'
import { checkQuotas } from '../quotas.ts'
import { isSelected, matches } from '../settings.ts'
import { readMetadata, type SourceTopic } from '../source.ts'
import type { FullCheck } from '../visibility.ts'
import { checkFlinkJobs } from './check-flink.ts'
import { checkSchemas } from './check-schemas.ts'
import { checkSettings } from './check-settings.ts'
import { checkSpace } from './check-space.ts'
import { createTopics, type PlannedTopic, planTopics } from './topics.ts'
import { missingUsers, readUsers } from './users.ts'

const FETCH_OF_KAFKA_2_3 = 11
/** A fetch from this offset shows whether a topic may be read, and returns no record. */
const BEYOND_ANY_END = 2n ** 52n
const NO_WAIT = { maxWaitMs: 0, minBytes: 0 }
const LEVELS = ['error', 'warning', 'note']

const finding = (level: MirrorFinding['level'], subject: string, message: string) => ({ level, subject, message })

/** For `catch`. Managed services refuse many requests that a mirror can do without. */
const unchecked = (subject: string) => (error: unknown) =>
  findingAbout('note', subject, 'they are not checked', [asClientError(error).message])

/** `name` is that of the mirror that is being created, or null. */
export async function checkSource(
  context: MirrorContext,
  client: KafkaClient,
  name: string | null,
  settings: MirrorSettings,
): Promise<FullCheck> {
  const { clusterId: sourceClusterId, brokers, topics: atSource } = await readMetadata(client, null)
  const nothing = { sourceClusterId, topics: [], partitionCount: 0, size: null }
  if (sourceClusterId === context.clusterId) {
    return {
      ...nothing,
      findings: [finding('error', 'source', 'it is this cluster itself, or has the same cluster id')],
    }
  }
  const ofBrokers = await checkBrokers(client, brokers)
  if (ofBrokers.usableIds.length === 0) return { ...nothing, findings: ofBrokers.findings }
  const mirror = { name: name ?? '', sourceClusterId, settings }
  const planned = await planTopics(context, client, mirror, atSource)
  const refusals = [
    ...(await checkReading(client, planned.topics)),
    ...(await createTopics(context, mirror, planned.topics, { validateOnly: true })),
  ]
  const refused = new Set(refusals.map(({ subject }) => subject))
  const moving = planned.topics.filter(({ source }) => !refused.has(`topic ${source.name}`))
  const topics = moving.map(({ source }) => source.name)
  const [space, groups] = await Promise.all([
    checkSpace(context, client, mirror, moving),
    checkGroups(client, settings, moving),
  ])
  const others = await Promise.all([
    checkNames(context, client, settings, atSource),
    checkGroupListing(client).catch(unchecked('rights on the cluster')),
    checkAcls(context, client, settings, topics, groups.ids),
    checkSettings(context.config, client, ofBrokers.usableIds),
    checkQuotas(context, client, settings),
    readUsers(client).then((users) => missingUsers(context.local, users)),
    checkSchemas(context, client, topics).catch(unchecked('schemas')),
    checkFlinkJobs(client, ofBrokers.usableIds),
  ])
  const findings = [ofBrokers.findings, planned.findings, refusals, space.findings, groups.findings, ...others].flat()
  findings.sort((left, right) => LEVELS.indexOf(left.level) - LEVELS.indexOf(right.level))
  const partitionCount = moving.reduce((sum, { source }) => sum + source.partitions.length, 0)
  const { ids, mentionedIds: mentionedGroups } = groups
  return { sourceClusterId, topics, groups: ids, partitionCount, size: space.size, findings, mentionedGroups }
}

async function checkBrokers(client: KafkaClient, brokers: readonly { nodeId: number; host: string; port: number }[]) {
  const addresses = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, `${host}:${port}`]))
  const { results, failures } = await fromBrokers([...addresses.keys()], async (brokerId) => {
    const fetch = (minVersion: number) => client.toBroker(brokerId, 'Fetch', { ...NO_WAIT, topics: [] }, { minVersion })
    if ((await fetch(FETCH_OF_KAFKA_2_3).catch(nullIfUnsupported)) !== null) return []
    await fetch(MIN_VERSION)
    return [finding('warning', `source broker ${brokerId}`, 'it is older than Kafka 2.3, the oldest supported source')]
  })
  const errors = failures.map(({ brokerId, error }) => {
    const message =
      error.kind === 'unsupported'
        ? 'it is too old: a mirror needs Kafka 2.3 or later'
        : `its advertised address ${addresses.get(brokerId)} cannot be used from this cluster: ${error.message}`
    return finding('error', `source broker ${brokerId}`, message)
  })
  if (brokers.length === 0) errors.push(finding('error', 'source', 'it lists no brokers, and may be starting'))
  const usableIds = [...addresses.keys()].filter((id) => !failures.some(({ brokerId }) => brokerId === id))
  return { usableIds, findings: [...errors, ...results] }
}

/** A broker checks the rights before it looks for the partition, so any broker can be asked. */
async function checkReading(client: KafkaClient, planned: readonly PlannedTopic[]): Promise<MirrorFinding[]> {
  const partitions = [{ partition: 0, fetchOffset: BEYOND_ANY_END, partitionMaxBytes: 1 }]
  const message = 'the login lacks the right Read at the source: grant it, or exclude the topic'
  const findings: MirrorFinding[] = []
  for (const topics of batchesOf(planned.map(({ source }) => ({ topic: source.name, partitions })))) {
    const { responses } = await client.send('Fetch', { ...NO_WAIT, topics }, { maxVersion: LAST_VERSION_BY_NAME })
    const denied = responses.filter((one) => one.partitions[0]?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    findings.push(...denied.map(({ topic }) => finding('error', `topic ${topic}`, message)))
  }
  return findings
}

async function checkNames(
  { config }: MirrorContext,
  client: KafkaClient,
  settings: MirrorSettings,
  atSource: ReadonlyMap<string, SourceTopic>,
): Promise<MirrorFinding[]> {
  const visible = [...atSource.values()].filter(({ name }) => !isInternalTopic(name))
  const unmatched = settings.topics.filter((pattern) => !visible.some(({ name }) => matches(pattern, name)))
  // An old Kafka creates an internal topic that a request names, whatever the request allows.
  const { topics } = await readMetadata(
    client,
    unmatched.filter((name) => !name.includes('*') && !isInternalTopic(name)),
  )
  const findings = unmatched.map((name) => {
    const subject = `topic ${name}`
    if (name.includes('*')) return finding('warning', subject, 'it matches no topic that the login may describe')
    if (isInternalTopic(name)) return finding('error', subject, 'an internal topic cannot be mirrored')
    const isHidden = topics.get(name)?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return finding(
      'error',
      subject,
      isHidden ? 'the login lacks the rights Describe and Read at the source' : 'the source has no such topic',
    )
  })
  const isIn = (patterns: readonly string[], name: string) => patterns.some((pattern) => matches(pattern, name))
  const leftOut = visible
    .flatMap((topic) => (isSelected(settings, topic, config.get('milena.registry.topic')) ? [] : topic.name))
    .filter((name) => (settings.topics.length === 0 || isIn(settings.topics, name)) && !isIn(settings.exclude, name))
  const ofVendor = "it holds a vendor's own state, and is copied only if named in full"
  return [...findings, ...leftOut.map((name) => finding('note', `topic ${name}`, ofVendor))]
}

async function checkGroups(client: KafkaClient, settings: MirrorSettings, planned: readonly PlannedTopic[]) {
  const topics = new Map(planned.map(({ source }) => [source.name, source.partitions.length]))
  const query = { topics, requireStable: false, known: namedGroups(settings) }
  const read = await readGroups(client, query).catch((error: unknown) => ({
    groups: [],
    refused: [],
    absent: [],
    gaps: [asClientError(error).message],
    mentionedIds: [],
  }))
  const { groups, gaps, mentionedIds } = read
  const incomplete = findingAbout('warning', 'groups', 'a planned promotion waits until all can be read', gaps)
  const shareIds = groups.flatMap(({ id, type }) => (type === 'share' ? id : []))
  const advice = 'the configs of share groups are not copied, so set share.auto.offset.reset and the others here'
  const findings = [
    ...unreadGroups(read, settings),
    ...incomplete,
    ...findingAbout('warning', 'groups', advice, shareIds),
  ]
  return { ids: groups.map(({ id }) => id).sort(), findings, mentionedIds }
}

async function checkGroupListing(client: KafkaClient): Promise<MirrorFinding[]> {
  if (((await clusterOperations(client)) & (1 << OPERATION.describe)) !== 0) return []
  return [finding('note', 'groups', 'only the groups that the login may describe are seen and copied')]
}

async function checkAcls(
  context: MirrorContext,
  client: KafkaClient,
  settings: MirrorSettings,
  topics: readonly string[],
  groups: readonly string[],
): Promise<MirrorFinding[]> {
  const { copiesAcls } = settings
  const acls = await readAcls(client)
  if (acls instanceof MirrorError) return [finding(copiesAcls ? 'error' : 'note', 'ACLs', acls.message)]
  if (acls === null || (acls.length === 0 && !copiesAcls)) return []
  if (context.config.get('authorizer.class.name') === '')
    return [finding(copiesAcls ? 'error' : 'warning', 'ACLs', NO_AUTHORIZER)]
  if (!copiesAcls) return [finding('note', 'ACLs', `the source has ${acls.length}, which are copied only on request`)]
  const { findings, gap } = await planAcls(context, settings, acls, { topics, groups, owned: [] })
  return gap === null ? findings : [finding('error', 'ACLs', gap), ...findings]
}
