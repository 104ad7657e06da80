// Leaves out of a status or a check what its caller may not describe.
//
// Texts quote the source's errors and list names, so they are never edited. A caller who may describe every name that
// a result mentions gets all of them. Any other caller gets only those whose subject shows what they can name.

import {
  HIDDEN_NAME,
  type MirrorCheck,
  type MirrorFinding,
  type MirrorNames,
  type MirrorStatus,
} from '../../protocol/mirrors.ts'
import type { Access } from '../security/acl/access.ts'

/** The groups that a result's texts may name. Without the list, a restricted caller gets none of those texts. */
interface Mentions {
  readonly mentionedGroups?: readonly string[]
}

export type FullStatus = MirrorStatus & Mentions
export type FullCheck = MirrorCheck & Mentions

const WITHHELD = "the details need the right Describe on all of the mirror's topics and groups"
const NEEDS_CONFIGS = 'the details need the right DescribeConfigs on the cluster'
const NEEDS_ALTER = 'the details need the right Alter on the cluster'
const NAMELESS_SUBJECT = /^(source( broker .*)?|disk|SCRAM users|transactional ids)$/
const CONFIG_SUBJECT = /^(settings|quotas)$/

const topicOf = ({ subject }: MirrorFinding): string | undefined => /^topic (.*)/s.exec(subject)?.[1]

export const describable = (access: Access, type: 'topic' | 'group', names: readonly string[]): string[] =>
  names.filter((name) => access.allows('describe', type, name))

export function visibleCheck(access: Access, { mentionedGroups, ...check }: FullCheck): MirrorCheck {
  const { topics, groups = [] } = check
  return {
    ...check,
    topics: describable(access, 'topic', topics),
    groups: describable(access, 'group', groups),
    findings: visibleFindings(access, check.findings, { topics, groups }, mentionedGroups).findings,
  }
}

export function visibleStatus(access: Access, { mentionedGroups, ...status }: FullStatus): MirrorStatus {
  const { settings, groups, obstacles = [] } = status
  const listed = { topics: status.topics.map(({ name }) => name), groups: groups ?? [] }
  const { findings, seesAll } = visibleFindings(access, status.findings, listed, mentionedGroups)
  const shown = (type: 'topic' | 'group', name: string) => (access.allows('describe', type, name) ? name : HIDDEN_NAME)
  const topics = status.topics.filter(({ name }) => access.allows('describe', 'topic', name))
  return {
    ...status,
    // A shorter list would mean another selection. No setting takes the placeholder, so it cannot be written back.
    settings: {
      ...settings,
      topics: settings.topics.map((name) => shown('topic', name)),
      exclude: settings.exclude.map((name) => shown('topic', name)),
      groups: (settings.groups ?? []).map((id) => shown('group', id)),
    },
    findings,
    topics: topics.map((topic) => (seesAll || topic.waitingFor === null ? topic : { ...topic, waitingFor: WITHHELD })),
    hiddenTopicCount: status.topics.length - topics.length,
    ...(groups && { groups: describable(access, 'group', groups) }),
    obstacles: obstacles.map((obstacle) => ({ ...obstacle, name: shown(obstacle.type, obstacle.name) })),
  }
}

/** A withheld finding keeps its level, so that nobody takes a mirror with errors for a sound one. */
function visibleFindings(
  access: Access,
  all: readonly MirrorFinding[],
  listed: MirrorNames,
  mentionedGroups?: readonly string[],
) {
  if (!access.isRestricted) return { findings: all, seesAll: true }
  const hiddenCount = ({ topics, groups }: MirrorNames) =>
    topics.length -
    describable(access, 'topic', topics).length +
    groups.length -
    describable(access, 'group', groups).length
  const mentioned = { topics: all.flatMap((finding) => topicOf(finding) ?? []), groups: mentionedGroups ?? [] }
  const count = hiddenCount(listed)
  const seesAll = mentionedGroups !== undefined && count + hiddenCount(mentioned) === 0
  const findings = all.map((finding) => {
    const { level, subject } = finding
    const topic = topicOf(finding)
    if (topic !== undefined) {
      return access.allows('describe', 'topic', topic) ? finding : { level, subject: 'topics', message: WITHHELD }
    }
    if (CONFIG_SUBJECT.test(subject)) {
      return access.allowsCluster('describeConfigs') ? finding : { level, subject, message: NEEDS_CONFIGS }
    }
    // The source's ACLs can name anything. Whoever may alter the cluster can have them copied, and list them then.
    if (subject === 'ACLs' && !access.allowsCluster('alter')) return { level, subject, message: NEEDS_ALTER }
    return seesAll || NAMELESS_SUBJECT.test(subject) ? finding : { level, subject, message: WITHHELD }
  })
  if (count > 0) {
    const message = `you may not describe ${count} of the mirror's topics and groups, so those are not listed`
    findings.push({ level: 'note', subject: 'rights', message })
  }
  return { findings: [...new Map(findings.map((finding) => [JSON.stringify(finding), finding])).values()], seesAll }
}
