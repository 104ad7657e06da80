// Commands that use this queue from the command line, over REST, and with the tools of Kafka and AWS.

import { path, queryString } from '../../core/http.ts'
import { currentSession } from '../../core/session.ts'
import { CodeBlock } from '../../ui/display.tsx'
import { Card, Toolbar } from '../../ui/layout.tsx'
import { chosenGroup, GroupSelect } from './group-choice.tsx'
import type { QueueProps } from './queue.ts'

const DEFAULT_SERVICE = 'http://127.0.0.1:9292'

/** One word of a POSIX shell. */
const quoted = (text: string): string => (/^[\w.:/-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`)

const serviceUrl = (): string => new URL('.', location.href).href.replace(/\/$/, '')

/** They log the command line in to the current project. */
export function loginCommands(): string[] {
  const { user, project } = currentSession()
  return [
    ...(serviceUrl() === DEFAULT_SERVICE ? [] : [`export MILENA_SERVICE=${quoted(serviceUrl())}`]),
    `milena login --user ${quoted(user.name)} --project ${quoted(project?.name ?? '')}`,
  ]
}

function sqsCommands({ name }: QueueProps['queue']): string[] {
  const aws = 'aws --endpoint-url "$AWS_ENDPOINT_URL_SQS" sqs'
  const order = name.endsWith('.fifo') ? ' --message-group-id a --message-deduplication-id 1' : ''
  return [
    'eval "$(milena sqs-env)"',
    `QUEUE=${quoted(`${serviceUrl()}/${currentSession().project?.id}/${name}`)}`,
    `${aws} send-message --queue-url $QUEUE \\\n  --message-body '{"order": 1}'${order}`,
    `${aws} receive-message --queue-url $QUEUE`,
  ]
}

export function Connect({ queue, groups }: QueueProps) {
  const { project } = currentSession()
  const group = chosenGroup(groups)
  const [groupName, groupId] = [group?.name ?? 'GROUP', group?.id ?? 'GROUP_ID']
  const isBroadcast = group?.mode === 'broadcast'
  const service = serviceUrl()
  const commandLine = [
    ...loginCommands(),
    `milena queues send ${queue.name} '{"order": 1}'`,
    `milena queues receive ${queue.name} --group ${groupName}${isBroadcast ? ' --subscriber me' : ''} --ack`,
  ]
  const rule = queryString({ tag: group?.tags, tag_type: group?.tag_type, client_id: isBroadcast ? 'me' : null })
  // A name is looked up in the caller's project, so another project's shared queue needs its id.
  const nameOrId = queue.kafka_topic.includes(`-${project?.id}-`) ? queue.name : queue.id
  const rest = [
    'KEY=ID:SECRET',
    `QUEUE=${quoted(service + path`/v2/${project?.name ?? ''}/queues/${nameOrId}`)}`,
    `GROUP=$QUEUE/groups/${groupName}`,
    '',
    `curl -u $KEY $QUEUE/messages -d '{"messages": [{"body": {"order": 1}}]}'`,
    `curl -u $KEY "$GROUP/messages${rule}"`,
    `curl -u $KEY $GROUP/ack -d '{"message": [{"handler": "HANDLE", "status": "success"}]}'`,
  ]
  const kafka = [
    `TOPIC=${queue.kafka_topic}`,
    'kafka-console-producer.sh --bootstrap-server HOST:PORT --topic $TOPIC',
    `kafka-console-share-consumer.sh --bootstrap-server HOST:PORT --topic $TOPIC \\\n  --group ${groupId}`,
  ]
  return (
    <>
      {group && groups.length > 1 && (
        <Toolbar>
          <GroupSelect {...{ groups, group }} />
        </Toolbar>
      )}
      <Card title="Command line">
        <CodeBlock label="the milena commands" text={commandLine.join('\n')} />
      </Card>
      <Card
        title="REST"
        description="Fill in an access key from milena sqs-env, and the handle that the receive returns."
      >
        <CodeBlock label="the curl commands" text={rest.join('\n')} />
      </Card>
      <Card title="Kafka clients" description="The queue is a topic, and its groups are share groups.">
        <CodeBlock label="the Kafka commands" text={kafka.join('\n')} />
      </Card>
      {queue.sqs_group !== undefined && (
        <Card title="Amazon SQS" description={`Log in as above. SQS receives from the group ${queue.sqs_group}.`}>
          <CodeBlock label="the aws commands" text={sqsCommands(queue).join('\n')} />
        </Card>
      )}
    </>
  )
}
