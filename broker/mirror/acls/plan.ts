// Decides which ACLs this cluster gets from a mirror's source. By default each ACL is cut down to the resources that
// the mirror brings, and on request it keeps its pattern. Denials are treated like allowances, so an allowance keeps
// the denials that limited it. Only topics, groups and transactional ids are covered: with a right on the cluster, on a
// user or on a token, the source could give itself any other.

import { type AclEntry, listAcls } from '../../../client/admin/acls.ts'
import { mapConcurrently } from '../../../client/admin/batches.ts'
import { liveBrokerIds } from '../../../client/admin/cluster.ts'
import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { listGroups } from '../../../client/admin/groups.ts'
import { asClientError, ClientError, checked, hasCode } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { BROKER_PRINCIPAL, EVERY_USER, WILDCARD } from '../../../protocol/acl.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC, isKafkaInternalTopic, isReservedTopic } from '../../../protocol/internal-topics.ts'
import { MirrorError, type MirrorFinding, type MirrorSettings } from '../../../protocol/mirrors.ts'
import { isQueueGroup, isQueueTopic } from '../../metadata/derived-topics.ts'
import type { MirrorContext } from '../context.ts'
import { findingAbout, whyUnreadable } from '../problems.ts'

/** A wildcard becomes one ACL for each name, and every broker holds all of them in memory. */
const MAX_COPIED_ACLS = 50_000

export const NO_AUTHORIZER =
  'the source has ACLs, but every client may do everything in this cluster: set authorizer.class.name'
const ONLY_USERS = 'only the denials of users are copied, so no allowance is copied for the resources of these denials'
const NARROWED =
  'these are copied only for the names that the mirror brings, and cover no later topic or group without --acl-patterns'
const COPIED_TYPES: readonly AclEntry['resourceType'][] = ['topic', 'group', 'transactionalId']

type Pattern = Pick<AclEntry, 'resourceType' | 'patternType' | 'resourceName'>

export interface Brought {
  readonly topics: readonly string[]
  /** The source's groups that have offsets in those topics. */
  readonly groups: readonly string[]
  /** The ACLs that the mirror has created. Their groups and transactional ids may be in use here by now. */
  readonly owned: readonly AclEntry[]
}

/** What the source's ACLs may apply to in this cluster. */
interface Scope {
  /** The parts of an ACL's pattern that lie within the scope. */
  cut(acl: AclEntry): Pattern[]
  readonly findings: readonly MirrorFinding[]
  /** Why the scope lacks some names. */
  readonly gap: string | null
}

const patternKey = (one: Pattern): string => `${one.resourceType} ${one.patternType} ${one.resourceName}`
export const aclKey = (acl: AclEntry): string =>
  JSON.stringify([patternKey(acl), acl.principal, acl.host, acl.operation, acl.permission])
export const isDenial = ({ permission }: AclEntry): boolean => permission === 'deny'

const literal = (resourceType: Pattern['resourceType'], resourceName: string): Pattern => ({
  resourceType,
  patternType: 'literal',
  resourceName,
})
const isWildcard = (one: Pattern): boolean => one.patternType === 'literal' && one.resourceName === WILDCARD
const distinct = (patterns: readonly Pattern[]) => new Map(patterns.map((one) => [patternKey(one), one]))

function covers(outer: Pattern, inner: Pattern): boolean {
  if (outer.resourceType !== inner.resourceType) return false
  if (outer.patternType === 'prefixed') return !isWildcard(inner) && inner.resourceName.startsWith(outer.resourceName)
  return isWildcard(outer) || (inner.patternType === 'literal' && inner.resourceName === outer.resourceName)
}

export const overlap = (left: Pattern, right: Pattern): boolean => covers(left, right) || covers(right, left)

/** Returns the function that tells whether a pattern covers any of the topics. */
export function coversAny(topics: readonly string[]): (pattern: Pattern) => boolean {
  const within = cutter(topics.map((name) => literal('topic', name)))
  return (pattern) => pattern.resourceType === 'topic' && within(pattern).length > 0
}

export const warnOf = (message: string, acls: readonly AclEntry[]) =>
  findingAbout('warning', 'ACLs', message, acls.map(textOf))

/** The result is null if the source has no authorizer, and an error if it does not show its ACLs. */
export async function readAcls(client: KafkaClient): Promise<AclEntry[] | MirrorError | null> {
  try {
    return (await listAcls(client)).filter(({ principal }) => principal !== BROKER_PRINCIPAL)
  } catch (error) {
    if (hasCode(error, ErrorCode.SECURITY_DISABLED)) return null
    const reason = whyUnreadable(asClientError(error), 'DescribeAcls', 'Describe')
    return new MirrorError('refused', `the source's ACLs cannot be read: ${reason}`)
  }
}

/** An allowance that names one of this cluster's own topics, or the group of a queue, was meant for another one. */
function wholeCluster({ metadata }: MirrorContext, atSource: readonly AclEntry[], brought: Brought): Scope {
  const mirrored = new Set(brought.topics)
  const all = Array.from(metadata.image.topics.values(), ({ name }) => name)
  const own = new Set(all.filter((name) => !mirrored.has(name) && !isKafkaInternalTopic(name)))
  // The topic of such an ACL may have been created here since, by an application that has moved.
  const held = new Set(brought.owned.map(aclKey))
  const namesOwn = ({ resourceType, patternType, resourceName: name }: AclEntry) =>
    resourceType === 'topic'
      ? isReservedTopic(name) || (patternType === 'literal' && own.has(name))
      : isQueueGroup(name)
  const isCopied = (acl: AclEntry) =>
    COPIED_TYPES.includes(acl.resourceType) && (isDenial(acl) || held.has(aclKey(acl)) || !namesOwn(acl))
  const coversOwn = coversAny([...own].filter((name) => name !== CATALOG_TOPIC))
  const hasQueues = [...own].some(isQueueTopic)
  const reaches = (acl: AclEntry) => coversOwn(acl) || (hasQueues && acl.resourceType === 'group' && isWildcard(acl))
  const message = "these also apply to this cluster's own topics, its queues or its audit log"
  const findings = warnOf(message, atSource.filter(isCopied).filter(reaches))
  return { cut: (acl) => (isCopied(acl) ? [acl] : []), findings, gap: null }
}

async function broughtNames({ local }: MirrorContext, atSource: readonly AclEntry[], brought: Brought): Promise<Scope> {
  const topics = brought.topics.map((name) => literal('topic', name))
  const withinTopics = cutter(topics)
  const onTopics = [...atSource, ...brought.owned].filter((acl) => !isDenial(acl) && withinTopics(acl).length > 0)
  const users = new Set(onTopics.map(({ principal }) => principal))
  const isUser = ({ principal }: AclEntry) => principal === EVERY_USER || users.has(EVERY_USER) || users.has(principal)
  const allowances = atSource.filter((acl) => !isDenial(acl) && isUser(acl))
  const held = distinct(brought.owned.filter((acl) => isClaimable(acl) && !isDenial(acl)))
  const named = distinct([...brought.groups.map((id) => literal('group', id)), ...allowances].filter(isClaimable))
  const claims = [...named].flatMap(([key, pattern]) => (held.has(key) ? [] : pattern))
  const free = await unusedHere(local, claims, new Set(brought.topics)).catch(asClientError)
  const gap = free instanceof ClientError ? free.message : null
  const scopes = [...topics, ...held.values(), ...(free instanceof ClientError ? [] : free)]
  // A copied denial may limit an allowance of this cluster's own, so it stays when its name comes into use here.
  const denied = distinct(brought.owned.filter((acl) => acl.resourceType !== 'topic' && isDenial(acl)))
  const cutAllowance = cutter(scopes)
  const cutDenial = cutter([...scopes, ...[...denied.values()].filter((one) => !cutAllowance(one).includes(one))])
  const cut = (acl: AclEntry) => (isDenial(acl) ? cutDenial(acl) : isUser(acl) ? cutAllowance(acl) : [])
  return { cut, findings: [], gap }
}

/** `wanted` is by `aclKey`. With a `gap` it lacks some new ACLs, but is still safe to apply. Changes nothing. */
export async function planAcls(
  context: MirrorContext,
  { copiesAclPatterns }: MirrorSettings,
  atSource: readonly AclEntry[],
  brought: Brought,
) {
  const scope = await (copiesAclPatterns ? wholeCluster : broughtNames)(context, atSource, brought)
  let { gap } = scope
  const allowances = atSource.filter((acl) => !isDenial(acl))
  const { denials = [], ofRoles = [] } = Object.groupBy(atSource.filter(isDenial), ({ principal }) =>
    principal.startsWith('User:') ? 'denials' : 'ofRoles',
  )
  // The source's roles and groups may be unknown here, where such a denial would then stop nobody.
  const unenforceable = ofRoles.filter((acl) => scope.cut(acl).length > 0)
  const isLimited = (part: Pattern) => unenforceable.some((acl) => overlap(acl, part))
  const cut = (acl: AclEntry) => scope.cut(acl).filter((part) => isDenial(acl) || !isLimited(part))
  const owned = new Set(brought.owned.map(aclKey))
  const wanted = new Map<string, AclEntry>()
  // The denials come first, so the limit never admits an allowance without them.
  for (const acl of [...denials, ...allowances]) {
    for (const { patternType, resourceName } of cut(acl)) {
      const copy = { ...acl, patternType, resourceName }
      const key = aclKey(copy)
      if (wanted.size < MAX_COPIED_ACLS || owned.has(key)) wanted.set(key, copy)
      else gap = `a mirror copies at most ${MAX_COPIED_ACLS} ACLs`
    }
  }
  const changed = allowances.filter((acl) => !wanted.has(aclKey(acl)))
  const { narrowed = [], dropped = [] } = Object.groupBy(changed, (acl) =>
    cut(acl).length > 0 ? 'narrowed' : 'dropped',
  )
  const findings = [
    ...findingAbout('error', 'ACLs', ONLY_USERS, unenforceable.map(textOf)),
    ...scope.findings,
    ...warnOf(NARROWED, narrowed),
    ...warnOf('these are not copied, because they reach beyond what the mirror brings', dropped),
  ]
  if (context.config.get('allow.everyone.if.no.acl.found')) {
    const message = 'with allow.everyone.if.no.acl.found, a copied topic without ACLs is open to every client'
    findings.push({ level: 'warning', subject: 'ACLs', message })
  }
  return { wanted, findings, gap }
}

const textOf = ({ principal, resourceType, resourceName, patternType }: AclEntry): string =>
  `${principal} on ${resourceType} ${resourceName}${patternType === 'prefixed' ? '*' : ''}`

/** Kafka Streams and Flink make up transactional ids as they run, so a prefix of those cannot be narrowed. */
function isClaimable(pattern: Pattern): boolean {
  const { resourceType, patternType, resourceName } = pattern
  if (isWildcard(pattern) || resourceName === '') return false
  if (resourceType === 'group') return patternType === 'literal' && !isQueueGroup(resourceName)
  return resourceType === 'transactionalId'
}

/** Returns the function that gives the parts of a pattern which lie within the scopes. */
function cutter(scopes: readonly Pattern[]): (pattern: Pattern) => Pattern[] {
  const keys = distinct(scopes)
  const prefixes = scopes.filter(({ patternType }) => patternType === 'prefixed')
  return (pattern) => {
    if (keys.has(patternKey(pattern)) || prefixes.some((prefix) => covers(prefix, pattern))) return [pattern]
    return pattern.patternType === 'prefixed' || isWildcard(pattern) ? scopes.filter((one) => covers(pattern, one)) : []
  }
}

/** Leaves out the claims on this cluster's own names. A group that reads only mirrored topics counts as brought. */
async function unusedHere(local: KafkaClient, claims: readonly Pattern[], topics: ReadonlySet<string>) {
  if (claims.length === 0) return []
  const { groups, failures } = await listGroups(local)
  if (failures[0] !== undefined) throw failures[0].error
  const claimed = distinct(claims)
  const contested = groups.filter(({ id }) => claimed.has(patternKey(literal('group', id))))
  const ownGroups = await mapConcurrently(contested, async (group) => {
    const offsets = await groupOffsets(local, group)
    return offsets.length > 0 && offsets.every(({ topic }) => topics.has(topic)) ? [] : [literal('group', group.id)]
  })
  const ownIds = await mapConcurrently(await liveBrokerIds(local), async (brokerId) => {
    const response = await local.toBroker(brokerId, 'ListTransactions', { stateFilters: [], producerIdFilters: [] })
    const { transactionStates } = checked(response, `the transactions of broker ${brokerId}`)
    return transactionStates.map(({ transactionalId }) => literal('transactionalId', transactionalId))
  })
  const withinOwn = cutter([...ownGroups, ...ownIds].flat())
  return claims.filter((claim) => withinOwn(claim).length === 0)
}
