// Shows the cluster's own list of problems as findings of the doctor.

import { listProblems } from '../../client/admin/problems.ts'
import { asClientError, ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { ProblemKind } from '../../protocol/messages/cluster/list-problems.ts'
import { entriesOf } from '../../protocol/problem-entries.ts'
import { CLUSTER_HIDDEN, findingText, queueNamesIn, remedyText } from '../commands/problem-text.ts'
import type { QueueNames } from '../commands/queue-resources.ts'
import type { Diagnosis, Finding } from './finding.ts'
import { AS_ADMINISTRATOR, attempt, ok, someOf, unanswered, unknown, warning } from './review/verdicts.ts'
import { examineFromOutside } from './without-list.ts'

const SUBJECT = 'cluster'

/** The causes and subjects that `--json` has given these problems since before they had names. */
const RELEASED: readonly (readonly [names: RegExp, Diagnosis['cause'], subject: string])[] = [
  [/^broker_down$/, 'broker-down', 'brokers'],
  [/^offline_partitions$/, 'offline-partitions', 'partitions'],
  [/^partitions_/, 'waiting-partitions', 'partitions'],
  [/^under_replicated$/, 'under-replicated', 'topics'],
  [/^log_damaged$/, 'damaged-log', 'partitions'],
  [/^log_dir_offline$/, 'disk-offline', 'disks'],
  [/^(records_set_aside|stray_logs)$/, 'set-aside-records', 'set-aside records'],
  [/^clock_unconfirmed$/, 'unconfirmed-clock', 'clock'],
  [/^mirror_/, 'mirror', 'mirrors'],
  [/^(uploads|bucket)_failing$/, 'tiering-failing', 'tiered storage'],
  [/^restore_unconfirmed$/, 'unconfirmed-restore', 'backups'],
]

/** A cluster with one of these warnings does not pass a review. */
const FAIL_A_REVIEW = ['uploads_failing', 'bucket_failing', 'mirror_source_unreachable', 'mirror_incomplete']
/** A review has findings of its own on the backup and on each disk. */
const REVIEWED = ['backup_old', 'backup_damaged', 'backup_unreadable', 'disk_full']

export async function examineProblems(
  client: KafkaClient,
  brokerIds: readonly number[],
  isReview: boolean,
  timeoutMs?: number,
): Promise<Finding[]> {
  const list = await listProblems(client, brokerIds, timeoutMs).catch(asClientError)
  if (list instanceof ClientError) {
    return [withoutList(list, isReview), ...(await attempt('partitions', () => examineFromOutside(client, isReview)))]
  }
  return await attempt(SUBJECT, async () => {
    const queues = await queueNamesIn(client, list.kinds)
    const isShown = ({ name }: ProblemKind) => !(isReview && REVIEWED.includes(name))
    const findings = entriesOf(list.kinds).flatMap(({ cause, consequences }): Finding[] => {
      const below = consequences.filter(isShown).map((kind) => findingOf(kind, queues, isReview))
      if (below.length === 0 && !isShown(cause)) return []
      const first = findingOf(cause, queues, isReview)
      const status = below.some((one) => one.status === 'problem') ? 'problem' : first.status
      return [{ ...first, status }, ...below.map((one) => ({ ...one, follows: cause.name }))]
    })
    if (!list.isClusterShown && isReview) findings.push(unknown(SUBJECT, CLUSTER_HIDDEN, AS_ADMINISTRATOR))
    if (findings.length + list.kinds.length > 0) return findings
    return [ok(SUBJECT, `it lists no problem${list.isClusterShown ? '' : `; ${CLUSTER_HIDDEN}`}`)]
  })
}

/** Outside a review, the doctor also passes a connection to Apache Kafka. */
function withoutList(error: ClientError, isReview: boolean): Finding {
  if (error.kind !== 'unsupported') return unanswered(SUBJECT, error)
  const message = `only its metadata is checked: ${error.message}`
  const remedy = "Look at the brokers' metrics yourself."
  return isReview ? unknown(SUBJECT, message, remedy) : warning(SUBJECT, 'not-checked', message, remedy)
}

function findingOf(kind: ProblemKind, queues: QueueNames, isReview: boolean): Finding & Diagnosis {
  const { name, title, findings, isUnchecked } = kind
  const [, cause, subject = SUBJECT] = RELEASED.find(([names]) => names.test(name)) ?? []
  const subjects = someOf(findings.map((finding) => findingText(kind, finding, queues)))
  return {
    subject,
    status: statusOf(kind, isReview),
    cause: cause ?? (isUnchecked ? 'not-checked' : 'cluster-problem'),
    problem: name,
    message: title.charAt(0).toLowerCase() + title.slice(1) + (subjects === 'cluster' ? '' : `: ${subjects}`),
    remedy: remedyText(kind),
  }
}

function statusOf({ name, severity, isUnchecked }: ProblemKind, isReview: boolean) {
  if (severity === 'critical' || (isReview && FAIL_A_REVIEW.includes(name))) return 'problem'
  // A script may run the doctor between the restarts of an upgrade.
  return isUnchecked && (isReview || name !== 'broker_not_checked') ? 'unknown' : 'warning'
}
