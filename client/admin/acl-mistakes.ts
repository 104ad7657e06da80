// Finds the ACLs and quotas that a broker stores although they match no request. Names are compared as they are, and
// the only wildcard is an ACL's `*` that stands by itself. Each function returns the reason, or null.

import { parseCidr } from '../../host/ip-address.ts'
import {
  EVERY_GROUP,
  GROUP_PREFIX,
  GROUPS_CLAIM,
  isForUsersOnly,
  REST_USER_PREFIX,
  WILDCARD,
} from '../../protocol/acl.ts'
import type { AclEntry, AclQuery } from './acls.ts'
import type { QuotaEntity } from './quotas.ts'

const USER = 'User:'
const MAX_TOPIC_NAME_LENGTH = 249

/** The operations that requests need on each type of resource. Source: AclEntry.supportedOperations. */
const OPERATIONS: Record<AclEntry['resourceType'], readonly AclEntry['operation'][]> = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describeConfigs', 'alterConfigs'],
  group: ['read', 'delete', 'describe', 'describeConfigs', 'alterConfigs'],
  cluster: [
    'create',
    'delete',
    'alter',
    'describe',
    'clusterAction',
    'describeConfigs',
    'alterConfigs',
    'idempotentWrite',
  ],
  transactionalId: ['write', 'describe', 'twoPhaseCommit'],
  delegationToken: ['describe'],
  user: ['createTokens', 'describeTokens'],
}

export const appliesTo = (operation: AclEntry['operation'], type: AclEntry['resourceType']): boolean =>
  operation === 'all' || OPERATIONS[type].includes(operation)

/**
 * Looks at the principal, the host and the resource, as far as they are given. `hasGroups` is false if the cluster
 * reads no groups from tokens.
 */
export function aclMistake({ principal, host, ...resource }: AclQuery, hasGroups = true): string | null {
  return (
    about('principal', principal, (text) =>
      text.startsWith(GROUP_PREFIX) ? groupMistake(text, resource, hasGroups) : principalMistake(text),
    ) ??
    about('host', host, hostMistake) ??
    about('name', resource.resourceName, (name) => resourceMistake(name, resource))
  )
}

/** The part of `aclMistake` that leaves no doubt, for which a broker refuses a denial. */
export function certainMistake({ principal = '', host, ...resource }: AclQuery): string | null {
  // A provider can give a login or a group any name, whereas those of REST users are restricted.
  const hasFreeName = principal.startsWith(USER) || principal.startsWith(GROUP_PREFIX)
  const topic = resource.resourceType === 'topic' ? resource.resourceName : undefined
  return (
    (hasFreeName ? null : about('principal', principal, principalMistake)) ??
    about('host', host, hostMistake) ??
    about('name', topic, (name) => resourceMistake(name, resource))
  )
}

/** A quota has no patterns, and its user has no type. The empty client id is that of clients which send none. */
export function quotaMistake({ user, clientId }: QuotaEntity): string | null {
  const ofDefault = (name: string) =>
    /^(\*|[<(]default[>)])$/.test(name) ? 'is only a name; choose the default' : null
  return (
    about('user', user ?? undefined, (name) => ofDefault(name) ?? userNameMistake(name)) ??
    about('client id', clientId || undefined, (name) => ofDefault(name) ?? nameMistake(name))
  )
}

function about(subject: string, text: string | undefined, find: (text: string) => string | null): string | null {
  const reason = text === undefined ? null : find(text)
  return reason && `the ${subject} '${text}' ${reason}`
}

/** For the name of a user, a client, a group or a transactional id, in which any character is allowed. */
export function nameMistake(name: string): string | null {
  if (name === '') return 'is empty'
  if (name !== name.trim()) return 'begins or ends with a blank; remove it'
  if (/[\p{Cc}\p{Cf}\u00a0\ufffd]/u.test(name)) return 'has an invisible character; type it again'
  if (/^["'“‘].*["'”’]$/.test(name)) return 'has quotes, which would be part of the name; remove them'
  // The subject of a wildcard certificate has a real asterisk.
  return name.replace(/CN=\*\./i, '').includes(WILDCARD) ? 'has a *, which is no wildcard there' : null
}

/** For a principal without its type, as quotas and credentials have it. */
export function userNameMistake(name: string): string | null {
  if (/^user:/i.test(name)) return `has ${name.slice(0, USER.length)} as a part of the user's name; leave that out`
  if (/[,;]\s*User:/.test(name) || /^[^=]*[,;][^=]*$/.test(name)) return 'is a list; give each user separately'
  if (/^\/[A-Z]+=|^[A-Z]+ =|^[A-Z]+=.*(?<!\\), +[A-Z]+ ?=/.test(name)) {
    return "is not how a broker writes a certificate's subject; openssl x509 -noout -subject -nameopt RFC2253 prints it"
  }
  return nameMistake(name)
}

function groupMistake(principal: string, { permission, operation, resourceType }: AclQuery, hasGroups: boolean) {
  if (!hasGroups) return `matches nobody, because the brokers have not set ${GROUPS_CLAIM}`
  if (permission === 'allow' && operation && resourceType && isForUsersOnly(operation, resourceType)) {
    return 'is a group, but only a user can be allowed ClusterAction, or rights on users and delegation tokens'
  }
  if (/[,;]\s*(User|Group):/.test(principal)) return 'is a list; give each group separately'
  return principal === EVERY_GROUP ? null : nameMistake(principal.slice(GROUP_PREFIX.length))
}

function principalMistake(principal: string): string | null {
  if (principal === USER + WILDCARD) return null
  if (principal.startsWith(USER)) return userNameMistake(principal.slice(USER.length))
  if (principal.startsWith(REST_USER_PREFIX)) return nameMistake(principal.slice(REST_USER_PREFIX.length))
  const [type = '', ...name] = principal.split(':')
  if (type !== 'Group' && /^groups?$/i.test(type.trim())) {
    return `has the type '${type}'; write ${GROUP_PREFIX}${name.join(':')}`
  }
  const meant = /^users?$/i.test(type.trim()) ? name.join(':') : principal
  return `has the type '${type}', but every login has the type User; write ${USER}${meant}`
}

function hostMistake(host: string): string | null {
  if (host === WILDCARD) return null
  const address = host.replace(/%[\w.-]+$/, '')
  if (parseCidr(host.includes('/') ? host : `${address}/0`) === null) {
    return 'is not an IP address, a block such as 10.0.0.0/8, or *; names are not resolved'
  }
  if (/^::ffff:[\d.]+(\/|$)/i.test(host)) return 'is an IPv4 address in the form of IPv6; leave out ::ffff:'
  if (host.includes('/')) return null
  if (/^[0.:]+$/.test(host)) return "is no client's address; * stands for every host"
  return !host.includes(':') && /(^|\.)0\d/.test(host) ? 'has leading zeros; remove them' : null
}

function resourceMistake(name: string, { resourceType, patternType }: AclQuery): string | null {
  const isPrefix = patternType === 'prefixed'
  if (name === WILDCARD) return isPrefix ? 'stands for all names only if it is not a prefix' : null
  if (resourceType === 'user') {
    if (name === USER + WILDCARD) return 'is a wildcard only as a principal; as a resource, write *'
    return isPrefix && USER.startsWith(name) ? null : principalMistake(name)
  }
  if (name.includes(WILDCARD)) return 'has a *, which is a wildcard only by itself; give what precedes it as a prefix'
  if (resourceType !== 'topic') return nameMistake(name)
  const isValid = /^[\w.-]+$/.test(name) && name.length <= MAX_TOPIC_NAME_LENGTH && (isPrefix || !/^\.\.?$/.test(name))
  return isValid ? null : `cannot be a topic's, which has up to ${MAX_TOPIC_NAME_LENGTH} letters, digits, . _ and -`
}
