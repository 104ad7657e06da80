// Examines what the user may do, from the authorized operations that brokers report. Nothing is read or written.

import { clusterOperations } from '../../client/admin/cluster.ts'
import { checked, hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { shellWord } from '../output/escape.ts'
import { countOf } from '../output/units.ts'
import type { Finding } from './finding.ts'

/** The bits of a field of authorized operations. */
const OPERATIONS = { read: 1 << 3, write: 1 << 4, describe: 1 << 8 }
/** Later versions report no operations for a group that does not exist yet. */
const DESCRIBE_GROUPS_VERSION = 5

function grant(principal: string, resource: string, operations: readonly string[]): string {
  const command = `milena acls create --principal ${shellWord(principal)} --operation ${operations.join()} ${resource}`
  return `Unless an ACL denies it, an administrator can allow it with: ${command}`
}

export async function examineVisibility(client: KafkaClient, principal: string): Promise<Finding[]> {
  const { topics } = await client.send('Metadata', { topics: null, allowAutoTopicCreation: false })
  const subject = 'access'
  if (topics.length === 0 && ((await clusterOperations(client)) & OPERATIONS.describe) === 0) {
    const message = `${principal} sees no topic and may not describe the cluster; --topic and --group examine more`
    return [
      { subject, status: 'warning', cause: 'missing-acl', message, remedy: grant(principal, '--topic NAME', ['read']) },
    ]
  }
  const visible = countOf(topics.filter(({ isInternal }) => !isInternal).length, 'topic')
  return [{ subject, status: 'ok', message: `${principal} sees ${visible}` }]
}

export async function examineTopic(client: KafkaClient, principal: string, name: string): Promise<Finding> {
  const subject = `topic ${name}`
  const request = { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }
  const [topic] = (await client.send('Metadata', request)).topics
  if (topic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
    const remedy = `Create it with: milena topics create ${shellWord(name)}`
    return { subject, status: 'problem', cause: 'missing-topic', message: 'it does not exist', remedy }
  }
  const isHidden = topic?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
  const allowed = isHidden ? 0 : checked(topic, subject).topicAuthorizedOperations
  const missing = (['read', 'write'] as const).filter((operation) => (allowed & OPERATIONS[operation]) === 0)
  if (missing.length === 0) return { subject, status: 'ok', message: `${principal} may read and write it` }
  return {
    subject,
    // A client that only produces or only consumes needs one of the two.
    status: missing.length === 1 ? 'warning' : 'problem',
    cause: 'missing-acl',
    message: `${principal} may not ${missing.join(' or ')} it`,
    remedy: grant(principal, `--topic ${shellWord(name)}`, missing),
  }
}

export async function examineGroup(client: KafkaClient, principal: string, id: string): Promise<Finding> {
  const subject = `group ${id}`
  let allowed = 0
  try {
    const request = { groups: [id], includeAuthorizedOperations: true }
    const response = await client.toGroupCoordinator(id, 'DescribeGroups', request, {
      maxVersion: DESCRIBE_GROUPS_VERSION,
    })
    allowed = checked(response.groups[0], subject).authorizedOperations
  } catch (error) {
    if (!hasCode(error, ErrorCode.GROUP_AUTHORIZATION_FAILED)) throw error
  }
  if ((allowed & OPERATIONS.read) !== 0) return { subject, status: 'ok', message: `${principal} may join it` }
  const remedy = grant(principal, `--group ${shellWord(id)}`, ['read'])
  return { subject, status: 'problem', cause: 'missing-acl', message: `${principal} may not join it`, remedy }
}
