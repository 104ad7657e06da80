// What Kafka's protocol shows of a cluster that gives no list of problems, such as one of Apache Kafka.

import { describeCluster } from '../../client/admin/cluster.ts'
import { describeLogDirs } from '../../client/admin/log-dirs.ts'
import { isOffline, isUnderReplicated, listTopics } from '../../client/admin/topics.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Finding } from './finding.ts'
import { problem, someOf, warning } from './review/verdicts.ts'

export async function examineFromOutside(client: KafkaClient, isReview: boolean): Promise<Finding[]> {
  const topics = await listTopics(client, { includeInternal: true })
  const topicsWith = (test: typeof isOffline) =>
    someOf(topics.filter(({ partitions }) => partitions.some(test)).map(({ name }) => name))
  const [offline, behind] = [topicsWith(isOffline), topicsWith(isUnderReplicated)]
  const remedy = 'Start or repair the brokers that milena topics describe names.'
  const findings: Finding[] = []
  if (offline) findings.push(problem('partitions', 'offline-partitions', `some have no leader in ${offline}`, remedy))
  if (behind) findings.push(warning('topics', 'under-replicated', `replicas are out of sync in ${behind}`, remedy))
  if (!isReview) return findings
  const down = someOf((await describeCluster(client)).brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id))
  if (down) findings.push(problem('brokers', 'broker-down', `these are down: ${down}`, 'Start them, or remove them.'))
  const { logDirs } = await describeLogDirs(client, { partitions: [] })
  for (const { brokerId, path } of logDirs.filter((one) => one.isOffline)) {
    const repair = 'Repair or replace the disk, and restart the broker.'
    findings.push(problem(`disk of broker ${brokerId}`, 'disk-offline', `${path} is offline`, repair))
  }
  return findings
}
