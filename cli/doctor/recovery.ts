// Examines what the metadata does not show: elected replicas that wait, damage, set-aside records, a lagging clock,
// an unconfirmed restore, mirrors and schemas.

import { UNCONFIRMED_RESTORE } from '../../client/admin/backup-review.ts'
import { callBackups } from '../../client/admin/backups.ts'
import { confirmClock } from '../../client/admin/clock.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import { operatorCall } from '../../client/admin/operator-call.ts'
import { listSetAside, type SetAsideEntry } from '../../client/admin/set-aside.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { partitionKey, type TopicPartition } from '../../client/partitions.ts'
import { UNCONFIRMED_CONFIG } from '../../protocol/backups.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import { DescribeWaits } from '../../protocol/messages/cluster/recovery-calls.ts'
import type { Finding } from './finding.ts'
import { examineMirrors } from './mirrors.ts'
import { attempt, ok, onEach, problem, someOf, warning } from './review/verdicts.ts'
import { examineSchemas } from './schemas.ts'

export const END_WAIT_CURE =
  'Start the brokers that hold their replicas. milena cluster elect --unclean --dry-run names them and says what ' +
  'would be lost without them; without --dry-run it ends the wait.'

/** Only a broker that has this property serves the calls. Apache Kafka would log each of them as an error. */
const MARK = 'milena.set.aside.retention.ms'

/** Outside a review the user may be any client, so faults are warnings, and checks that cannot be made are left out. */
export async function examineRecovery(client: KafkaClient, brokerIds: readonly number[], isReview: boolean) {
  const fault = isReview ? problem : warning
  const findings = await onEach(
    brokerIds.map((id) => ({ id })),
    ({ id }) => attempt('recovery', () => examineBroker(client, id, fault)),
  )
  const [first] = brokerIds
  if (first !== undefined) {
    findings.push(...(await attempt('backups', () => examineRestore(client))))
    findings.push(...(await attempt('mirrors', () => examineMirrors(client, first, fault))))
    findings.push(...(await attempt('schemas', () => examineSchemas(client, first))))
  }
  return findings.filter(({ status }) => isReview || status !== 'unknown')
}

const namesOf = (partitions: readonly TopicPartition[]): string => someOf([...new Set(partitions.map(partitionKey))])

async function examineBroker(client: KafkaClient, id: number, fault: typeof problem): Promise<Finding[]> {
  const configs = await describeConfigs(client, { type: 'broker', name: String(id) }, { keys: [MARK] })
  if (!configs.some(({ name, value }) => name === MARK && value !== null)) return []
  const { waits, damage } = await operatorCall(client, id, DescribeWaits, {})
  const findings: Finding[] = []
  const { copying, missing, waiting } = Object.groupBy(waits, ({ reason }) =>
    reason === 'copying' || reason === 'missing' ? reason : 'waiting',
  )
  if (missing) {
    const message = `no leader serves ${namesOf(missing)}, because a disk or folder is missing`
    const cure = 'Mount the disk and restart the node. If it is lost, run milena cluster elect --unclean.'
    findings.push(fault('partitions', 'waiting-partitions', message, cure))
  }
  if (waiting) {
    const message = `no leader serves ${namesOf(waiting)}, because the elected replica waits for another`
    findings.push(fault('partitions', 'waiting-partitions', message, END_WAIT_CURE))
  }
  if (copying) {
    const message = `the elected replica of ${namesOf(copying)} copies records before it leads`
    const cure = "This ends by itself, provided that the broker's disk has space for the copy."
    findings.push(warning('partitions', 'waiting-partitions', message, cure))
  }
  if (damage[0]) {
    const { topic, partition, offset, nextOffset, canTrim } = damage[0]
    const message = `there is damage in ${namesOf(damage)}; the first is in offsets ${offset} to ${nextOffset - 1}`
    const wayOut = canTrim
      ? 'delete the damaged and all earlier records: ' +
        `milena topics trim ${topic} --partition ${partition} --before ${nextOffset}`
      : `give the damaged records up: milena topics drop-damage ${topic} --partition ${partition}`
    const cure = `Start the other replicas, or restore a backup. Failing that, ${wayOut}`
    findings.push(fault('partitions', 'damaged-log', message, cure))
  }
  return [...findings, ...(await examineSetAside(client, id)), ...(await examineClock(client, id))]
}

async function examineRestore(client: KafkaClient): Promise<Finding[]> {
  const configs = await describeConfigs(client, { type: 'broker', name: '' }, { keys: [UNCONFIRMED_CONFIG] })
  if (!configs.some(({ name }) => name === UNCONFIRMED_CONFIG)) return []
  const isRehearsal = (await callBackups(client, 'status'))?.restore === 'rehearsal'
  return isRehearsal ? [] : [{ subject: 'backups', ...UNCONFIRMED_RESTORE }]
}

async function examineClock(client: KafkaClient, id: number): Promise<Finding[]> {
  const { lagMs } = await confirmClock(client, id, { validateOnly: true })
  if (lagMs === 0) return []
  const cure = `Start another node, or check the clock and run: milena cluster confirm-clock ${nodeOf(id)}`
  return [warning('clock', 'unconfirmed-clock', 'no other node confirms it, so delays and expiry are late', cure)]
}

async function examineSetAside(client: KafkaClient, id: number): Promise<Finding[]> {
  const subject = 'set-aside records'
  const { entries, failures } = await listSetAside(client, [id])
  if (failures[0]) throw failures[0].error
  const { strays, cuts } = Object.groupBy(entries, ({ reason }) => (reason === 'stray' ? 'strays' : 'cuts'))
  const findings = cuts ? examineCuts(subject, cuts) : []
  if (!strays) return findings
  const message = `the logs of ${namesOf(strays)} belong to no replica of this broker, and stay on its disk`
  return [
    ...findings,
    warning(subject, 'set-aside-records', message, 'Run milena set-aside list, and export or delete them.'),
  ]
}

function examineCuts(subject: string, entries: readonly SetAsideEntry[]): Finding[] {
  const committed = entries.filter((entry) => entry.committed > 0)
  if (committed.length === 0)
    return [ok(subject, `those of ${namesOf(entries)} are not known to be committed; see milena set-aside list`)]
  const cure = 'Run milena set-aside list, and save them with milena set-aside export before they expire.'
  return [warning(subject, 'set-aside-records', `committed records were cut from ${namesOf(committed)}`, cure)]
}
