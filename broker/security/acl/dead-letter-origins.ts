// Leads from the topic and the group of a queue's dead letters to the queue's own, whose denials apply to them too.

import { PATTERN_TYPE, RESOURCE_TYPE, SOURCE_PREFIX } from '../../../protocol/acl.ts'
import type { AclsImage, PatternAcls } from '../../metadata/acls-image.ts'
import { isQueueGroup } from '../../metadata/derived-topics.ts'

/** `g-` and a UUID. The name of a group's dead letters is its id behind a prefix. */
const GROUP_ID_LENGTH = 38

/** A pattern never changes, and may have an ACL for each user. */
const sources = new WeakMap<PatternAcls, string | null>()

const sourceIn = (pattern: PatternAcls): string | null =>
  [...pattern.keys()].find((principal) => principal.startsWith(SOURCE_PREFIX))?.slice(SOURCE_PREFIX.length) ?? null

/** null unless `name` is that of a queue's dead letters. */
export const queueGroupOf = (name: string): string | null =>
  name.length > GROUP_ID_LENGTH && isQueueGroup(name) ? name.slice(-GROUP_ID_LENGTH) : null

/** As `queueGroupOf`. */
export function queueTopicOf(acls: AclsImage, name: string): string | null {
  const pattern = queueGroupOf(name) && acls.ofPattern(RESOURCE_TYPE.topic, PATTERN_TYPE.prefixed, name)
  return pattern ? sources.getOrInsertComputed(pattern, sourceIn) : null
}
